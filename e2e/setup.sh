#!/usr/bin/env bash
# Installs the missing prerequisites for building and testing, plus any packages given as arguments. Silent if none is missing.
set -euo pipefail
cd "$(dirname "$0")/.."
packages=(influxdb prometheus prometheus-alertmanager nftables musl-tools gcc libc6-dev python3 python3-venv iproute2 curl openssl jq bc kcat mosquitto mosquitto-clients snmptrapd nginx-light shellcheck "$@")
missing=()
for package in "${packages[@]}"; do
    dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing+=("$package")
done
if [ ${#missing[@]} -gt 0 ]; then
    echo "installing ${missing[*]}"
    as=(); [ "$(id -u)" = 0 ] || as=(sudo)
    "${as[@]}" apt-get -qq update
    "${as[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 install -y --no-install-recommends "${missing[@]}" >/dev/null
fi
# rust-toolchain.toml names the toolchain, its components and targets; this makes rustup fetch them.
command -v rustup >/dev/null && rustup show active-toolchain >/dev/null 2>&1 || true
if command -v rustup >/dev/null && ! rustup target list --installed | grep -q x86_64-unknown-linux-musl; then
    rustup target add x86_64-unknown-linux-musl
fi
