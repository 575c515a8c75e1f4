#!/bin/bash
# The scenarios of e2e/tests/kube on a real Kubernetes.
#   run.sh PROGRAMS [FILTER...]
# PROGRAMS is the folder of the static release programs. A FILTER is a part of a test's name, such
# as `logins`; without one, all tests run. e2e/tests/kube/main.rs describes their three groups.
# Needs root. KUBE_KEEP=1 leaves the Kubernetes up. KUBE_ALERT_RATE sets the alerts per second under
# load (default 200). UPGRADE_FROM=DIR tests only an upgrade from the programs and charts in DIR.
set -uo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
root=$(cd "$here/../.." && pwd)
programs=$(cd "$1" && pwd) || exit 1; shift
export KUBECONFIG=$KUBE_DIR/admin.conf PATH=$KUBE_BIN:$PATH KAPACITOR_PROGRAMS=$programs
system=kapacitor-system
bash "$here/../install/kubernetes.sh" helm >/dev/null && bash "$here/up.sh" || exit 1
[ -n "${KUBE_KEEP-}" ] || trap 'bash "$here/down.sh" >/dev/null' EXIT
bash "$here/images.sh" "$programs" prometheus || exit 1
kubectl create namespace $system --dry-run=client -o yaml | kubectl apply -f - >/dev/null &&
    kubectl label --overwrite namespace $system pod-security.kubernetes.io/{enforce,warn}=restricted >/dev/null || exit 1
install() {
    helm upgrade --install kapacitor-operator "$root/charts/kapacitor-operator" -n $system --wait --timeout 120s \
        --set image.repository=localhost/kapacitor-operator --set image.tag=e2e \
        --set memberImage.repository=localhost/kapacitord --set memberImage.tag=e2e \
        --set rights.certificates=true --set rights.podMonitors=true >/dev/null
}
# Rust's test harness reports times only as an unstable option.
test_binary() {
    (cd "$root" && cargo --config 'target."cfg(unix)".runner = ["env", "RUSTC_BOOTSTRAP=1"]' test --quiet --test kube -- \
        -Zunstable-options --report-time --format=pretty --test-threads="${KUBE_TESTS_AT_ONCE:-4}" "$@")
}

# scenarios NAME...: runs these tests side by side.
scenarios() {
    [ $# = 0 ] || test_binary --exact "$@" || status=1
}

if [ -n "${UPGRADE_FROM-}" ]; then
    test_binary upgrade::
    exit
fi

names=$(test_binary --list --skip upgrade:: "$@" | sed -n 's/: test$//p') || exit 1
[ -n "$names" ] || { echo "no scenario matches: $*" >&2; exit 1; }
cluster_wide=() alone=() node_failures=() namespaced=()
for name in $names; do
    case $name in
    namespaced_operator::*) namespaced+=("$name") ;;
    node_failures::*) node_failures+=("$name") ;;
    # This test fails after a pause of two seconds, which happens while others start their pods.
    *with_a_short_delay*) alone+=("$name") ;;
    *) cluster_wide+=("$name") ;;
    esac
done

status=0
install || exit 1
scenarios "${cluster_wide[@]}"
scenarios "${alone[@]}"
scenarios "${node_failures[@]}"
if [ ${#namespaced[@]} -gt 0 ]; then
    # The CRDs stay when the chart is uninstalled.
    helm uninstall kapacitor-operator -n $system --wait >/dev/null || exit 1
    scenarios "${namespaced[@]}"
fi
exit $status
