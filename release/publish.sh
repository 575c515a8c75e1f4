#!/usr/bin/env bash
# Pushes and signs the images and charts of target/release-VERSION. Standard output is the commands
# that install them.
#   publish.sh REGISTRY    such as ghcr.io/owner/repository
# The files for download go to target/published-VERSION: charts and Kustomize base name the
# registry, and the checksums are signed. Signs with COSIGN_KEY (a file or a KMS address). Without
# it, a GitHub workflow signs with its identity, and others get a new key.
set -euo pipefail
cd "$(dirname "$0")/.."
registry=${1-}
[[ $registry =~ ^(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+)(:[0-9]+)?(/[a-z0-9._-]+)*$ ]] ||
    { echo "invalid registry \"$registry\": expected a host and a path in lower case, as in REGISTRY=ghcr.io/owner/repository" >&2; exit 1; }
. release/files.sh
release=target/release-$version out=target/published-$version
[ -d "$release" ] || fail "$release does not exist: run make release VERSION=$version"
(cd "$release" && sha256sum --check --quiet SHA256SUMS >&2) || fail "$release has changed: run make release VERSION=$version again"
exec 3>&1 >&2
e2e/install/packages.sh skopeo
e2e/install/tools.sh cosign >/dev/null

cp "$release"/* "$files"
rm "$files/SHA256SUMS"
mkdir "$work/charts"
for chart in "$release"/*.tgz; do tar -xzf "$chart" -C "$work/charts"; done
find "$work/charts" -type f -exec sed -i -E "s#(^|[ \"])localhost/(kapacitord|kapacitor-operator)\b#\1$registry/\2#g" {} +
[ -z "${GITHUB_REPOSITORY-}" ] || release/link_charts.sh "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "v$version" "$work"/charts/*
package_charts

if [ -z "${COSIGN_KEY-}" ] && [ -n "${ACTIONS_ID_TOKEN_REQUEST_URL-}" ]; then
    signer=(--yes)
    verifier="--certificate-identity $GITHUB_SERVER_URL/$GITHUB_WORKFLOW_REF --certificate-oidc-issuer https://token.actions.githubusercontent.com"
else
    if [ -z "${COSIGN_KEY-}" ]; then
        export COSIGN_KEY=target/cosign.key COSIGN_PASSWORD=${COSIGN_PASSWORD-}
        [ -e $COSIGN_KEY ] || cosign generate-key-pair --output-key-prefix target/cosign
        echo "Signing with $COSIGN_KEY. Keep it, and name it in COSIGN_KEY for later releases."
    fi
    cosign public-key --key "$COSIGN_KEY" >"$files/cosign.pub"
    # The registry may be private, so nothing goes to the public transparency log.
    cosign signing-config create --out "$work/no-services.json"
    cosign trusted-root create --out "$work/no-roots.json"
    signer=(--yes --key "$COSIGN_KEY" --signing-config "$work/no-services.json" --trusted-root "$work/no-roots.json")
    verifier="--key $out/cosign.pub --insecure-ignore-tlog"
fi

# Images come first, so that a chart never names an image that is missing.
for image in kapacitord kapacitor-operator; do
    skopeo --insecure-policy copy --quiet --all --preserve-digests --digestfile "$work/digest" \
        "oci-archive:$release/$image-$version.oci.tar" "docker://$registry/$image:$version"
    cosign sign "${signer[@]}" "$registry/$image@$(cat "$work/digest")"
done
for chart in kapacitor-operator kapacitor; do
    helm push "$files/$chart-$version.tgz" "oci://$registry/charts" 2>&1 | tee "$work/pushed"
    cosign sign "${signer[@]}" "$registry/charts/$chart@$(sed -n 's/^Digest: //p' "$work/pushed")"
done
finish "$out"
cosign sign-blob "${signer[@]}" --bundle "$out/SHA256SUMS.sigstore.json" "$out/SHA256SUMS"
echo "Published $version. The files for download are in $out; helm and cosign are in $tools."

release/install_commands.sh "$registry" "$version" "$verifier" >&3
