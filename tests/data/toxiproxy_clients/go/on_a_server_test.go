// Lets toxiproxy's own API tests (api_test.go, copied next to this file) run against the server at SERVER (HOST:PORT).
// The tests use fixed ports, so `placed` rewrites their addresses from localhost to HOST.
// VERSION is the server's version; the tests otherwise expect a build from source.
package toxiproxy_test

import (
	"net"
	"os"
	"strings"
	"testing"
)

var server = os.Getenv("SERVER")

func WithServer(t *testing.T, f func(string)) {
	defer func() {
		proxies, err := client.Proxies()
		if err != nil {
			t.Fatal(err)
		}
		for _, proxy := range proxies {
			if err := proxy.Delete(); err != nil {
				t.Error(err)
			}
		}
	}()
	f("http://" + server)
}

var places = strings.NewReplacer(
	"localhost:8475", server, "127.0.0.1:8475", server,
	"localhost:", os.Getenv("HOST")+":", "127.0.0.1:", os.Getenv("HOST")+":",
)

func placed(text string) string { return places.Replace(text) }

func version() string { return os.Getenv("VERSION") }

func AssertProxyUp(t *testing.T, address string, up bool) net.Conn {
	connection, err := net.Dial("tcp", address)
	if (err == nil) != up {
		t.Errorf("%s: up is to be %t: %v", address, up, err)
	}
	return connection
}
