#!/usr/bin/env bash
# Installs the missing prerequisites for building and testing, plus any packages given as arguments. Silent if none is missing.
#   setup.sh [--no-tests] [--browser] [--kubernetes] [PACKAGE…]
set -euo pipefail
cd "$(dirname "$0")/.."
packages=(musl-tools gcc libc6-dev python3)
tests=(influxdb prometheus prometheus-alertmanager nftables python3-venv iproute2 curl openssl jq bc kcat mosquitto mosquitto-clients snmptrapd nginx-light shellcheck)
for argument; do
    case $argument in
    --no-tests) tests=() ;;
    --browser) packages+=(chromium fonts-inter fonts-dejavu-core) ;;
    --kubernetes) packages+=(containerd runc containernetworking-plugins) ;;
    *) packages+=("$argument") ;;
    esac
done

missing=() servers=()
for package in "${packages[@]}" "${tests[@]}"; do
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

# rust-toolchain.toml names the toolchain, its components and targets; this makes rustup fetch them.
command -v rustup >/dev/null && rustup show active-toolchain >/dev/null 2>&1 || true
if command -v rustup >/dev/null && ! rustup target list --installed | grep -q x86_64-unknown-linux-musl; then
    rustup target add x86_64-unknown-linux-musl
fi
