#!/usr/bin/env bash
# Installs the packages of Debian or Ubuntu that are missing, and is silent if there are none.
# What apt cannot provide is only named: the tests that need it fail, and the others can run.
#   packages.sh [OPTION…] [PACKAGE…]    by default, a C compiler and Python
#     --static        also musl and its Rust target, for static programs
#     --tests         also the servers and tools of the end-to-end tests
#     --browser       also chromium, InfluxDB and Prometheus
#     --kubernetes    as --tests, and a container runtime
set -euo pipefail
cd "$(dirname "$0")/../.."
exec >&2
tests=(influxdb prometheus prometheus-alertmanager nftables python3-venv iproute2 curl openssl jq bc kcat mosquitto mosquitto-clients snmptrapd nginx-light shellcheck)
packages=(gcc libc6-dev python3)
for argument; do
    case $argument in
    --static)
        packages+=(musl-tools)
        release/toolchain.sh
        ;;
    --tests) packages+=("${tests[@]}") ;;
    --browser) packages+=(chromium fonts-inter fonts-dejavu-core influxdb prometheus python3-venv) ;;
    --kubernetes) packages+=("${tests[@]}" containerd runc containernetworking-plugins) ;;
    *) packages+=("$argument") ;;
    esac
done

has() { command -v "$1" >/dev/null; }

# A package's program may come from elsewhere, such as Ubuntu's Chromium from a snap, or containerd
# from Docker's package, which conflicts with Debian's.
is_installed() {
    [[ $(dpkg-query -W -f '${Status}' "$1" 2>/dev/null) != *'ok installed'* ]] || return 0
    case $1 in
    chromium) has chromium || has chromium-browser || has google-chrome ;;
    influxdb) has influxd ;;
    iproute2) has ip ;;
    mosquitto-clients) has mosquitto_sub ;;
    musl-tools) has musl-gcc ;;
    nftables) has nft ;;
    nginx-light) has nginx ;;
    # Other systems do not split these from the compiler and from Python.
    libc6-dev | python3-venv) ! has apt-get ;;
    *) has "$1" ;;
    esac
}

missing=() servers=()
for package in $(printf '%s\n' "${packages[@]}" | sort -u); do
    if is_installed "$package"; then continue; fi
    missing+=("$package")
    case $package in influxdb | prometheus* | mosquitto | nginx* | containerd | docker-registry) servers+=("$package") ;; esac
done
[ ${#missing[@]} -gt 0 ] || exit 0

if ! has apt-get; then
    echo "This system has no apt. Install its equivalents of these Debian packages: ${missing[*]}"
    exit
fi

echo "These packages are missing, and will be installed: ${missing[*]}"
[ ${#servers[@]} = 0 ] || echo "The system may start these as services. We run our own copies, so you can disable them: ${servers[*]}"
as_root=(env)
if [ "$(id -u)" != 0 ]; then
    as_root=(sudo env)
    if [ -t 0 ]; then read -rp "Press Enter to install them with sudo, or Ctrl-C to stop. "; else echo "This uses sudo."; fi
    sudo true || { echo "Cannot use sudo. Run this as root, then try again: apt-get install --no-install-recommends ${missing[*]}"; exit 1; }
fi
apt_get() { "${as_root[@]}" DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 "$@"; }
apt_get update

available=()
for package in "${missing[@]}"; do
    if [[ $(LC_ALL=C apt-cache policy "$package") == *'Candidate: '[0-9]* ]]; then
        available+=("$package")
    else
        echo "This system has no package $package. Install it in another way, and put its programs on PATH."
    fi
done
[ ${#available[@]} = 0 ] || apt_get install -y --no-install-recommends --no-remove "${available[@]}" >/dev/null
