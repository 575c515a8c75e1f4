#!/bin/bash
# The scenarios of e2e/tests/kube on a real Kubernetes.
#   run.sh PROGRAMS [FILTER...]    folder of the static release programs; names of tests (default: all)
# Installs the operator that watches all namespaces, runs `shared` and `nodes`, uninstalls it, runs `own`.
# KUBE_KEEP=1 leaves the Kubernetes up. KUBE_ALERT_RATE sets the alerts per second under load (default 200). Needs root.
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
# Each with its time, which the harness tells only who calls it unstable.
scenarios() {
    (cd "$root" && cargo --config 'target."cfg(unix)".runner = ["env", "RUSTC_BOOTSTRAP=1"]' test --quiet -p e2e --test kube -- \
        -Zunstable-options --report-time --format=pretty --test-threads="${KUBE_TESTS_AT_ONCE:-4}" "$@")
}
status=0
# It fails if a member stands still for two seconds, which happens while other tests start their pods.
alone=shared::load::g51
if [ $# -gt 0 ]; then shared=() own=(); for f in "$@"; do case $f in own::*) own+=("$f");; *) shared+=("$f");; esac; done
else shared=(shared:: --skip "$alone") own=(own::); fi
if [ ${#shared[@]} -gt 0 ]; then
    install && scenarios "${shared[@]}" || status=1
    [ $# -gt 0 ] || scenarios "$alone" || status=1
    [ $# -gt 0 ] || scenarios nodes:: || status=1
fi
if [ ${#own[@]} -gt 0 ]; then
    # The definition stays when the chart goes; without the chart it has to come by hand.
    if [ ${#shared[@]} -gt 0 ]; then helm uninstall kapacitor-operator -n $system --wait >/dev/null || exit 1
    else kubectl apply --server-side -f "$root/crds" >/dev/null || exit 1; fi
    scenarios "${own[@]}" || status=1
fi
exit $status
