#!/usr/bin/env bash
# Publishes the files of `make release` to a registry on this machine, and installs them on a real
# Kubernetes: first with the commands that `make publish` prints, then with the Kustomize base.
# Also upgrades a cluster from the previous release to these programs. Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
. e2e/kube/lib.sh
version=$(release/version.sh)
published=target/published-$version
# Not on loopback, where containerd would expect plain HTTP.
address=$NODE_IP:15000
registry=$address/owner/repository
[ -d "target/release-$version" ] || { echo "target/release-$version does not exist: run make release VERSION=$version" >&2; exit 1; }
e2e/install/packages.sh docker-registry skopeo
e2e/install/kubernetes.sh helm cosign
export KUBECONFIG=$KUBE_DIR/admin.conf PATH=$KUBE_BIN:$PATH
work=$(mktemp -d)
step() { printf '\n== %s\n' "$*"; }
finish() {
    [ $? = 0 ] || kubectl get events --all-namespaces --field-selector type=Warning || :
    [ -z "${server-}" ] || kill "$server" || :
    e2e/kube/down.sh >/dev/null
    # The published files name this registry and a throwaway key, so they must not stay.
    rm -rf "$work" "$published"
}
trap finish EXIT

step "Kubernetes, and a registry at $address"
openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=registry -addext "subjectAltName=IP:$NODE_IP" \
    -keyout "$work/tls.key" -out "$work/tls.crt" 2>/dev/null
# All clients trust the registry, including containerd, which therefore has to start afresh.
export SSL_CERT_FILE=$work/tls.crt COSIGN_PASSWORD=
e2e/kube/down.sh >/dev/null
e2e/kube/up.sh >/dev/null
cat >"$work/registry.yaml" <<END
version: 0.1
storage: {filesystem: {rootdirectory: $work/registry}}
http: {addr: "$address", tls: {certificate: $work/tls.crt, key: $work/tls.key}}
END
docker-registry serve "$work/registry.yaml" >"$work/registry.log" 2>&1 &
server=$!
curl -sf --cacert "$work/tls.crt" --retry 30 --retry-delay 1 --retry-connrefused "https://$address/v2/" >/dev/null

step "make publish"
for key in ours other; do cosign generate-key-pair --output-key-prefix "$work/$key"; done
COSIGN_KEY=$work/ours.key make --silent publish REGISTRY=$registry | tee "$work/commands"

step "signatures and checksums"
(cd "$published" && sha256sum --check SHA256SUMS &&
    cosign verify-blob --key cosign.pub --insecure-ignore-tlog --bundle SHA256SUMS.sigstore.json SHA256SUMS)
if cosign verify --key "$work/other.pub" --insecure-ignore-tlog "$registry/kapacitord:$version" 2>/dev/null; then
    echo "the image was verified with the wrong key" >&2
    exit 1
fi

step "the programs have no symbols"
for archive in "$published"/kapacitor-"$version"-linux-*.tar.gz; do tar -xzf "$archive" -C "$work"; done
for program in "$work"/kapacitor-*/kapacitor*; do
    sections=$(readelf --sections "$program")
    [[ $sections != *.symtab* ]] || { echo "${program#"$work"/} is not stripped: see [profile.release] in Cargo.toml" >&2; exit 1; }
done

step "an upgrade from the previous release, and back"
previous=$(e2e/install/previous_release.sh)
UPGRADE_FROM=$previous/kapacitord KAPACITOR_PROGRAMS=$work/kapacitor-$version-linux-$(dpkg --print-architecture) \
    e2e/run/processes.sh upgrade::

step "the printed commands"
bash -e "$work/commands" | tee "$work/output"
[ "$(grep -c ' alive *$' "$work/output")" = 3 ]
helm test kapacitor-operator -n kapacitor-system
helm test demo
helm uninstall --wait demo
helm uninstall --wait kapacitor-operator -n kapacitor-system
kubectl delete -f "$published/kapacitor-crds-$version.yaml"

step "the Kustomize base"
tar -xzf "$published/kapacitor-kustomize-$version.tar.gz" -C "$work"
kubectl apply --server-side -k "$work/kapacitor-kustomize-$version"
kubectl -n kapacitor-system rollout status deployment/kapacitor-operator --timeout=2m
kubectl apply -f - <<END
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata: {name: second}
spec: {replicas: 1}
END
kubectl wait --for=condition=Ready kapacitorcluster/second --timeout=2m

step "passed in $SECONDS s"
