# Sourced by .ci/run: installs the tools that pip does not, and exports the variables that name them.
#
# A `require_` function adds to `installers`, which then run together. A test fails if its tool was required, and is
# skipped otherwise. Only the Debian packages outlast a run, and the images if the engine was already running. Downloads
# stay in .tox, so that a repeated stage starts sooner.

work=$PWD/.ci-work
tools=$PWD/.tox/ci-tools
optimized=$tools/optimized-python
wine=$work/wine
dockerd=
patroni=
installers=()

remove_work() {
  # A killed daemon leaves its mounts behind.
  { findmnt --raw --noheadings --output TARGET || true; } | { grep -F -- "$work/" || true; } | sort --reverse |
    xargs --no-run-if-empty umount || true
  rm -rf --one-file-system "$work" ${patroni:+"$patroni"}
}

remove_work
mkdir -p "$work" "$tools/bin"

stop_tools() {
  [[ ! -d $wine/prefix ]] || WINEPREFIX=$wine/prefix wineserver --kill || true
  if [[ -n $dockerd ]]; then
    docker ps --all --quiet | xargs --no-run-if-empty docker rm --force >/dev/null 2>&1 || true
    kill "$dockerd" 2>/dev/null || true
    wait "$dockerd" 2>/dev/null || true
  fi
  remove_work
}

have() { command -v "$1" >/dev/null; }
can_install() { [[ $(id -u) == 0 ]] && have apt-get; }
can_drop_packets() { unshare --net sh -c 'ip link add type veth && nft add table ip cut' 2>/dev/null; }

install() {
  (($#)) || return 0
  if ! can_install; then
    echo ".ci/run: missing: $*" >&2
    echo "  -> install them, or run this as root on Debian or Ubuntu" >&2
    exit 2
  fi
  # Only one apt can run at a time. With --close, a server that a package starts does not inherit the lock.
  local apt=(flock --close "$work/apt.lock" apt-get -qq)
  "${apt[@]}" update
  DEBIAN_FRONTEND=noninteractive "${apt[@]}" install -y --no-install-recommends "$@" >/dev/null
}

install_make_and_venv() {
  have make || install make
  python3 -c 'import venv, ensurepip' 2>/dev/null || install python3-venv
}

# without_docker COMMAND...: hides an engine that is already running.
without_docker() {
  if docker info >/dev/null 2>&1; then DOCKER_HOST=unix://$work/no-engine.sock "$@"; else "$@"; fi
}

start_docker() {
  ! docker info >/dev/null 2>&1 || return 0
  dockerd --data-root "$work/docker" >"$work/dockerd.log" 2>&1 &
  dockerd=$!
  for _ in $(seq 150); do
    ! docker info >/dev/null 2>&1 || return 0
    kill -0 "$dockerd" 2>/dev/null || break
    sleep 0.2
  done
  echo ".ci/run: the Docker engine did not start:" >&2
  tail -n 20 "$work/dockerd.log" >&2
  exit 2
}

# PostgreSQL does not run as root, so its user must be able to read Patroni and the Python that runs it.
install_patroni() {
  /usr/bin/python3 -c 'import venv, ensurepip' 2>/dev/null || install python3-venv
  if ! compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null; then
    install postgresql
    service postgresql stop # the package starts a server, which no test uses
  fi
  /usr/bin/python3 -m venv "$patroni"
  "$patroni/bin/pip" install --quiet 'patroni[zookeeper,psycopg3]~=4.1.5'
  chmod -R a+rX "$patroni"
}

build_images() {
  tests/tools/debian_image
  together "tests/tools/zookeeper_image/build $KC_ZOOKEEPER_IMAGE" "tests/tools/node_base/build $KCONTROLLER_NODE_BASE"
}

build_toxiproxy() { GOBIN=$tools/bin go install github.com/Shopify/toxiproxy/v2/cmd/server@v2.12.0; }

# fetch_kafka RELEASE: with Maven, if it is installed.
fetch_kafka() {
  .venv/bin/python -c 'import asyncio, sys
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
asyncio.run(release_jars(sys.argv[1], KafkaJarPaths.of()))' "$1"
}

# As by a user who has only pip.
fetch_kafka_with_jgo() { PATH=$work/nothing fetch_kafka 2.8.2; }

# The smoke test writes the class archive, which halves the CPU time of each later broker's start.
install_kafka() {
  fetch_kafka 3.9.1
  if $all; then
    fetch_kafka 2.0.1
    .venv/bin/python -c 'from tests.tools.kraft import fetch_jars; fetch_jars()'
  fi
  KC_TIMEOUT_SCALE=4 .venv/bin/python -c 'import asyncio
from pytest_kcontroller.infra.kafka.smoke_test import try_release
asyncio.run(try_release("3.9.1"))'
}

# conda-forge builds Python with profile-guided optimization, which pyenv does not. That saves a fifth of Python's CPU time.
install_wheel() {
  if have micromamba && [[ ! -x $optimized/bin/python ]]; then
    create_python "$optimized" "$(python3 -c 'import sys; print(*sys.version_info[:2], sep=".")')"
  fi
  .venv/bin/tox run -e suite --notest --quiet
}

# on_installed_wheel COMMAND...: after another install, each worker would compile the wheel's modules again.
on_installed_wheel() { TOX_SKIP_PKG_INSTALL=true "$@"; }

# create_python PREFIX VERSION [OPTION...]. Concurrent calls would share micromamba's package cache.
create_python() {
  flock "$work/micromamba.lock" micromamba create --quiet --yes --prefix "$1" --channel conda-forge "${@:3}" "python=$2"
}

install_wine() {
  local missing=()
  have wine || missing+=(wine wine64)
  have ip || missing+=(iproute2) # for a network namespace with only loopback
  install "${missing[@]}"
}

has_windows_python() { create_python "$wine/python" 3.15 --platform win-64 --dry-run >/dev/null 2>&1; }

install_windows_python() {
  create_python "$wine/python" 3.15 --platform win-64
  rm "$wine/python/DLLs/_wmi.pyd" # it crashes Wine 8, and Python works without it
}

require_test_tools() {
  PATH=$PATH:/usr/sbin:/sbin
  export KC_REQUIRE=java,toxiproxy KC_TEST_REQUIRE=pytest-plugins,ci-group KC_TEST_CACHE=$tools/clients
  if can_install; then
    missing=()
    have dockerd || missing+=(docker.io iptables)
    for package in debootstrap chromium kcat; do have "$package" || missing+=("$package"); done
    have nft || missing+=(nftables)
    have ip || missing+=(iproute2)
    [[ -e /usr/share/java/zookeeper.jar ]] || missing+=(libzookeeper-java)
    have pgrep || missing+=(procps)
    if $all; then # the other shapes of tests/tools/engine, and jq for a plan in parts
      for package in bindfs rootlesskit catatonit jq; do have "$package" || missing+=("$package"); done
      have newuidmap || missing+=(uidmap)
      have podman || missing+=(podman netavark)
    fi
    install "${missing[@]}"
    if can_drop_packets; then
      KC_TEST_REQUIRE+=,nftables,engines
    else
      echo ".ci/run: no network namespaces with veth and nftables: the comparison with a real packet drop is skipped"
    fi
    start_docker
    export KC_ZOOKEEPER_IMAGE=kcontroller-zookeeper:test KCONTROLLER_NODE_BASE=kcontroller-python:test
    installers+=(build_images)
    KC_REQUIRE+=,docker KC_TEST_REQUIRE+=,chromium,kcat,libzookeeper-java
  else
    echo ".ci/run: not root on Debian or Ubuntu: tests are skipped if Docker or a Debian package is missing"
  fi
  export KCONTROLLER_KAFKA_CACHE=$tools/kafka
  installers+=(install_kafka fetch_kafka_with_jgo)
  KC_REQUIRE+=,kafka
  if have mvn; then
    KC_TEST_REQUIRE+=,maven
    ! have javac || KC_TEST_REQUIRE+=,java
  else
    echo ".ci/run: no Maven: the tests with Curator and HDFS are skipped"
  fi
  if have go; then
    export KCONTROLLER_TOXIPROXY_SERVER=$tools/bin/server
    installers+=(build_toxiproxy)
    KC_TEST_REQUIRE+=,go
  fi
  ! have git || KC_TEST_REQUIRE+=,git
  ! have npm || KC_TEST_REQUIRE+=,node
  ! have micromamba || export TOX_OVERRIDE=testenv:suite.base_python=$optimized/bin/python
  installers+=(install_wheel)
}

require_patroni() {
  can_install || return 0
  patroni=$(mktemp -d)
  export KC_TEST_PATRONI=$patroni
  KC_TEST_REQUIRE+=,patroni
  installers+=(install_patroni)
}

require_wine() {
  if [[ $(uname -m) == x86_64 ]] && have micromamba && { have wine || can_install; } && has_windows_python; then
    export KC_TEST_WINE=$wine KC_TEST_REQUIRE=${KC_TEST_REQUIRE:+$KC_TEST_REQUIRE,}wine
    installers+=(install_windows_python)
    ! can_install || installers+=(install_wine)
  else
    echo ".ci/run: no x86-64, micromamba, Wine or Python 3.15 for Windows on conda-forge: the tests on Windows are skipped"
  fi
}

install_required_tools() {
  if ((${#installers[@]})); then step together "${installers[@]}"; fi
}
