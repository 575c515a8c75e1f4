#!/usr/bin/env bash
# Installs the Debian packages that are missing, and is silent if there are none. Without apt, it
# only names what is needed.
#   packages.sh [OPTION…] [PACKAGE…]    by default, a C compiler and Python
#     --static        also musl and its Rust target, for static programs
#     --tests         also the servers and tools of the end-to-end tests
#     --browser       also chromium and InfluxDB
#     --kubernetes    as --tests, and a container runtime
set -euo pipefail
cd "$(dirname "$0")/../.."
basics=(gcc libc6-dev python3)
tests=(influxdb prometheus prometheus-alertmanager nftables python3-venv iproute2 curl openssl jq bc kcat mosquitto mosquitto-clients snmptrapd nginx-light shellcheck)
packages=()
for argument; do
    case $argument in
    --static)
        packages+=(musl-tools)
        release/toolchain.sh
        ;;
    --tests) packages+=("${tests[@]}") ;;
    --browser) packages+=(chromium fonts-inter fonts-dejavu-core influxdb python3-venv) ;;
    --kubernetes) packages+=("${tests[@]}" containerd runc containernetworking-plugins) ;;
    *) packages+=("$argument") ;;
    esac
done

if ! command -v apt-get >/dev/null; then
    for program in cc python3; do
        command -v $program >/dev/null || { echo "$program is missing: install it, then try again"; exit 1; }
    done
    [ $# = 0 ] || echo "This system has no apt. If a program is missing, install its equivalent of: ${packages[*]}"
    exit
fi >&2

missing=() servers=()
for package in $(printf '%s\n' "${basics[@]}" "${packages[@]}" | sort -u); do
    [[ $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) != *'ok installed'* ]] || continue
    missing+=("$package")
    case $package in influxdb | prometheus* | mosquitto | nginx* | containerd | docker-registry) servers+=("$package") ;; esac
done

if [ ${#missing[@]} -gt 0 ]; then
    echo "These Debian packages are missing, and will be installed: ${missing[*]}"
    [ ${#servers[@]} = 0 ] || echo "Debian may start these as services. We run our own copies, so you can disable them: ${servers[*]}"
    as_root=()
    if [ "$(id -u)" != 0 ]; then
        as_root=(sudo)
        if [ -t 0 ]; then read -rp "Press Enter to install them with sudo, or Ctrl-C to stop. "; else echo "This uses sudo."; fi
        sudo true || { echo "Cannot use sudo. Run this as root, then try again: apt-get install --no-install-recommends ${missing[*]}"; exit 1; }
    fi
    "${as_root[@]}" apt-get -qq -o Acquire::Retries=3 update
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 \
        install -y --no-install-recommends --no-remove "${missing[@]}" >/dev/null
fi >&2
