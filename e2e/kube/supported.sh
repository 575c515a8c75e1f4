#!/bin/bash
# Succeeds if the test Kubernetes can run on this machine. Otherwise it prints the reason.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
no() { echo "$*"; exit 1; }

[ "$(uname)" = Linux ] || no "it needs Linux"
[ "$(id -u)" = 0 ] || no "it needs root"
if is_cgroup_v2; then
    [ -w /sys/fs/cgroup/cgroup.subtree_control ] || no "/sys/fs/cgroup is read-only"
    for controller in cpu cpuset memory pids; do
        grep -qw $controller /sys/fs/cgroup/cgroup.controllers || no "cgroup v2 lacks the controller $controller"
    done
    # Only the true root, which has no type, may both hold processes and pass controllers on.
    if [ -e /sys/fs/cgroup/cgroup.type ] && grep -q . /sys/fs/cgroup/cgroup.procs; then
        no "this container has a private cgroup namespace: start it with --cgroupns=host"
    fi
else
    for hierarchy in cpu memory pids systemd; do
        [ -w /sys/fs/cgroup/$hierarchy/cgroup.procs ] || no "cgroup v1 lacks a writable hierarchy $hierarchy"
    done
fi
[ -d /proc/sys/net/bridge ] || no "it needs a kernel module: modprobe br_netfilter"
