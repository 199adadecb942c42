module clients

go 1.27

require github.com/Shopify/toxiproxy/v2 v2.12.0
