#!/usr/bin/env bash
# Runs a command as root in new namespaces, for users who are not root. Tests can then create and
# cut networks, and mount small disks. Nothing outside changes, and only the tests' networks are
# reachable.
#
# e2e/wrappers/rootless.sh COMMAND [ARGUMENT…]
set -euo pipefail
PATH+=:/usr/sbin # for nft
exec unshare --user --map-root-user --mount --net bash -euc 'ip link set lo up; mount -t tmpfs tmpfs /run; exec "$@"' rootless "$@"
