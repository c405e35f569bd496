# shellcheck shell=bash
# shellcheck disable=SC2034  # `dev` uses the lists.
# The system's packages that `dev` needs, and how it installs them. `dev` sources this file and
# supplies `say` and `timed`. CMake checks the libraries' versions (cmake/dependencies.cmake).

# Prints `bookworm` or `trixie` on those releases of Debian, `apt` on another system with Debian's
# package manager, and `other` elsewhere.
system_kind() {
    local file=${LEVERET_OS_RELEASE:-/etc/os-release} ID='' ID_LIKE='' VERSION_CODENAME=''
    [[ ! -r $file ]] || eval "$(grep -E '^(ID|ID_LIKE|VERSION_CODENAME)=' "$file")"
    if [[ $ID == debian && $VERSION_CODENAME =~ ^(bookworm|trixie)$ ]]; then
        echo "$VERSION_CODENAME"
    elif [[ " $ID $ID_LIKE " =~ \ (debian|ubuntu)\  ]] && command -v apt-get >/dev/null; then
        echo apt
    else
        echo other
    fi
}
system=$(system_kind)
readonly system

# The default Boost of Debian 12, and of the systems that derive from it, is too old.
boost=
if [[ $system == bookworm ]] || { [[ $system == apt ]] && grep -qs '^12' /etc/debian_version; }; then
    boost=1.81
fi
readonly boost

# What the broker needs, and what its tests and benchmarks need besides. Where Debian's CMake and
# g++ are too old, newer ones must come first on the path (see install_toolchain).
readonly tool_packages=(cmake ninja-build g++ ccache)
readonly library_packages=(
    "libboost$boost-dev" "libboost-json$boost-dev" "libboost-url$boost-dev" librocksdb-dev
    libssl-dev libpcre2-dev libfmt-dev libspdlog-dev libcli11-dev libraft-dev libre2-dev
    libcurl4-openssl-dev libc-ares-dev libpugixml-dev libldap-dev zlib1g-dev
)
readonly unit_test_packages=(libgtest-dev libgmock-dev)
readonly program_packages=("${tool_packages[@]}" "${library_packages[@]}")
readonly build_packages=("${program_packages[@]}" "${unit_test_packages[@]}" libbenchmark-dev
    libzmq3-dev libsqlite3-dev python3)
readonly raft_version=0.22.1
# The quick integration tests need the clients. The others need the services too, and those of the
# web page a browser. tests/runner/needs.py names these groups.
readonly client_packages=(
    gcc libc6-dev procps openssl iproute2 util-linux xz-utils amqp-specs
    python3-kombu python3-amqp python3-pika python3-botocore python3-boto3 python3-yaml amqp-tools
    mosquitto-clients python3-paho-mqtt python3-stomp python3-websocket
)
readonly java_packages=(default-jdk-headless junit5)
readonly service_packages=(
    python3-celery python3-oslo.messaging python3-pycurl python3-jwt python3-cryptography
    etcd-server etcd-client dnsmasq-base kubernetes-client slapd
    btrfs-progs xfsprogs curl nagios-plugins-rabbitmq prometheus valgrind
    dpkg-dev pkgconf systemd git python3-venv python3-pytest python3-pytest-xdist nodejs zsh
    "${java_packages[@]}" librabbitmq-client-java
)
readonly browser_packages=(chromium-headless-shell chromium-driver python3-selenium)
readonly test_packages=("${client_packages[@]}" "${service_packages[@]}" "${browser_packages[@]}")
readonly package_packages=(python3 dpkg-dev lintian "${java_packages[@]}")
readonly fuzz_packages=(clang-22 libclang-rt-22-dev llvm-22)
readonly lint_packages=(
    git clang-22 clang-format-22 clang-tidy-22 flake8 mypy shellcheck python3-pytest nodejs golang-go
)
readonly arm64_packages=(clang-22 g++-aarch64-linux-gnu qemu-user)

can_be_root() { [[ $(id -u) -eq 0 ]] || command -v sudo >/dev/null; }

as_root() {
    if [[ $(id -u) -eq 0 ]]; then
        timed "${stage:-$1}" "$@"
    elif can_be_root; then
        timed "${stage:-$1}" sudo "$@"
    else
        echo "dev: needs root (or sudo) to run: $*" >&2
        exit 1
    fi
}

is_installed() {
    local status version
    # Others package kubectl too, and Debian's package cannot stand beside theirs.
    [[ $1 == kubernetes-client ]] && command -v kubectl >/dev/null && return 0
    read -r status version < <(dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null) || return 1
    [[ $status == installed ]] && [[ $1 != libraft-dev || $version == "$raft_version"-* ]]
}

# Debian 12 has this libraft in bookworm-backports, from which apt takes nothing else by itself.
enable_backports() {
    [[ $system == bookworm ]] || return 0
    grep -rqs bookworm-backports /etc/apt/sources.list /etc/apt/sources.list.d && return 0
    as_root tee /etc/apt/sources.list.d/bookworm-backports.sources >/dev/null <<'END'
Types: deb
URIs: http://deb.debian.org/debian
Suites: bookworm-backports
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
END
}

# is_offered PACKAGE: succeeds if apt's lists have it.
is_offered() {
    local version=
    [[ $1 != libraft-dev ]] || version=$raft_version-
    [[ $(apt-cache madison "$1" 2>/dev/null) =~ \|\ +"$version" ]]
}

# Fails with a list unless the programs that build Leveret are there.
require_tools() {
    local missing=() compiler=${CXX:-c++}
    command -v cmake >/dev/null || missing+=("CMake 4.4 or a later one")
    command -v ninja >/dev/null || missing+=("Ninja 1.11 or a later one")
    command -v "${compiler%% *}" >/dev/null || missing+=("g++ 16, clang 22 or a later one")
    [[ ${#missing[@]} -gt 0 ]] || return 0
    printf 'dev: %s is needed, but it is missing\n' "${missing[@]}" >&2
    echo "dev: docs/install.md lists the libraries too, under 'Build from source'" >&2
    exit 1
}

# Mentions the packages that neither require_tools nor CMake looks for.
mention_unchecked() {
    local package others=()
    for package in "$@"; do
        [[ " ${build_packages[*]} " == *" $package "* ]] || others+=("$package")
    done
    [[ ${#others[@]} -eq 0 ]] ||
        echo "dev: installs nothing on this system; you may need what Debian calls ${others[*]}" >&2
}

# install PACKAGE...: asks apt only for what is not there, so a prepared machine needs no network.
install() {
    local package missing=()
    if [[ $system == other ]]; then
        require_tools
        mention_unchecked "$@"
        return
    fi
    for package in "$@"; do
        is_installed "$package" || missing+=("$package")
    done
    [[ ${#missing[@]} -gt 0 ]] || return 0
    if [[ $system == apt ]]; then
        install_offered "${missing[@]}"
        require_tools
        return
    fi
    [[ " ${missing[*]} " != *" libraft-dev "* ]] || enable_backports
    apt_install "${missing[@]}"
}

# install_offered PACKAGE...: installs those that an unknown relative of Debian has. The user may
# have installed the others by hand.
install_offered() {
    local package offered=() others=()
    if ! can_be_root; then
        echo "dev: cannot install without root or sudo: $*" >&2
        return
    fi
    # A new container has no lists of packages.
    is_offered dpkg || apt_get update
    for package in "$@"; do
        if is_offered "$package"; then offered+=("$package"); else others+=("$package"); fi
    done
    others=("${others[@]/%libraft-dev/libraft-dev $raft_version}")
    [[ ${#others[@]} -eq 0 ]] || echo "dev: apt does not offer ${others[*]}" >&2
    [[ ${#offered[@]} -eq 0 ]] || apt_install "${offered[@]}"
}

apt_install() {
    say "installing $*"
    apt_get update
    apt_get install -y --no-install-recommends "${@/%libraft-dev/libraft-dev=$raft_version*}"
}

# apt_get ARGUMENT...: how far it is on standard error; what it says itself only where it fails.
apt_get() {
    local log status=0
    log=$(mktemp)
    { stage="apt-get $1" as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -o APT::Status-Fd=1 "$@" 2>&1 ||
        echo failed >"$log.status"; } | tee "$log" | show_percent "apt-get $1"
    if [[ -e $log.status ]]; then
        cat "$log" >&2
        status=1
    fi
    rm -f "$log" "$log.status"
    return "$status"
}

# show_percent WHAT: reads apt's status lines. One line that moves in a terminal, one every ten percent elsewhere.
show_percent() {
    local kind percent shown=-10
    while IFS=: read -r kind _ percent _; do
        [[ $kind == dlstatus || $kind == pmstatus ]] || continue
        percent=${percent%.*}
        if [[ -t 2 ]]; then
            printf '\r%s: %s %3d %% ' "$1" "$(phase "$kind")" "$percent" >&2
        elif ((percent >= shown + 10 || percent < shown)); then
            printf '%s: %s %d %%\n' "$1" "$(phase "$kind")" "$percent" >&2
            shown=$percent
        fi
    done
    [[ ! -t 2 ]] || printf '\r\033[K' >&2
}

phase() { [[ $1 == dlstatus ]] && echo fetching || echo unpacking; }

# rabbitmqadmin is a script that needs neither RabbitMQ nor Erlang, so no broker is installed (and started) for it: it is taken out of
# Debian's package.
fetch_rabbitmqadmin() {
    command -v rabbitmqadmin >/dev/null && return
    [[ -x build/tools/usr/bin/rabbitmqadmin ]] && return
    [[ $system == bookworm || $system == trixie ]] || return 0
    say "taking rabbitmqadmin out of rabbitmq-server"
    mkdir -p build/tools
    (
        cd build/tools || exit
        as_root apt-get update -q
        apt-get download -q rabbitmq-server
        dpkg-deb --extract rabbitmq-server_*.deb .
    ) >&2
}

# Node.js from elsewhere than Debian brings its own npm, which conflicts with Debian's package.
install_npm() { command -v npm >/dev/null || install nodejs npm; }

# install_for_tests [GROUP...]: installs what the build needs, and these groups of packages.
install_for_tests() {
    local packages=("${build_packages[@]}")
    [[ " $* " != *" client "* ]] || packages+=("${client_packages[@]}")
    [[ " $* " != *" service "* ]] || packages+=("${service_packages[@]}")
    [[ " $* " != *" browser "* ]] || packages+=("${browser_packages[@]}")
    [[ " $* " != *" lint "* ]] || packages+=("${lint_packages[@]}")
    install "${packages[@]}"
    [[ " $* " != *" service "* && " $* " != *" lint "* ]] || install_npm
    [[ " $* " != *" service "* ]] || fetch_rabbitmqadmin
}
