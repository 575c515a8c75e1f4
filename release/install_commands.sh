#!/usr/bin/env bash
# Prints the commands that install a published release. They form one chain, so that a shell into
# which they are pasted installs nothing after a signature has failed.
#   install_commands.sh REGISTRY VERSION VERIFIER    VERIFIER holds the options of cosign verify
set -euo pipefail
registry=$1 version=$2 verifier=$3
cat <<END
# Check the signatures, install the operator, and start three members.
# To connect them to InfluxDB, add to the second helm: --set 'influxdb.urls={http://influxdb:8086}'
END
for name in kapacitord kapacitor-operator charts/kapacitor-operator charts/kapacitor; do
    echo "cosign verify $verifier $registry/$name:$version &&"
done
cat <<END
helm install kapacitor-operator oci://$registry/charts/kapacitor-operator:$version -n kapacitor-system --create-namespace &&
helm install demo oci://$registry/charts/kapacitor:$version &&
kubectl wait --for=condition=Ready kapacitorcluster/demo --timeout=5m &&
kubectl exec demo-0 -- kapacitorctl member list
END
