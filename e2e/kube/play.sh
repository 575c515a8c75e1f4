#!/bin/bash
# A Kubernetes to play with: one node, our images, the operator, and an InfluxDB with its login, so
# that `kubectl apply -f examples/cluster.yaml` works at once.
#   play.sh PROGRAMS    folder of the static programs
# Run it again to load new programs. `make kube-down` stops it. Needs root.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
root=$(cd "$here/../.." && pwd)
programs=$(cd "$1" && pwd)
export KUBECONFIG=$KUBE_DIR/admin.conf PATH=$KUBE_BIN:$PATH
bash "$here/up.sh"
bash "$here/images.sh" "$programs"
helm upgrade --install kapacitor-operator "$root/charts/kapacitor-operator" -n kapacitor-system --create-namespace --wait --timeout 120s \
    --set image.repository=localhost/kapacitor-operator --set image.tag=e2e \
    --set memberImage.repository=localhost/kapacitord --set memberImage.tag=e2e \
    --set-string podAnnotations.started="$(date +%s)" >/dev/null    # new pods, for the new image
kubectl apply -f "$root/e2e/tests/kube/influxdb.yaml" >/dev/null
kubectl create secret generic influxdb --from-literal=influxdb-user=kapacitor --from-literal=influxdb-password=demo \
    --dry-run=client -o yaml | kubectl apply -f - >/dev/null
kubectl rollout status deployment/influxdb --timeout=120s >/dev/null
cat <<END

Kubernetes runs, with the operator and an InfluxDB. Go on with:
  export KUBECONFIG=$KUBE_DIR/admin.conf PATH=$KUBE_BIN:\$PATH
  kubectl apply -f examples/cluster.yaml
  kubectl get kc --watch
  kubectl exec demo-0 -- kapacitorctl member list
\`make kube-down\` stops all of it.
END
