# Writes the files of a release so that they depend only on the commit. Sourced in the project's
# root, never run. The caller prepares folders in $work, and the results collect in $files.
version=$(release/version.sh)
commit=$(git rev-parse HEAD)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC
umask 022
tools=$(e2e/install/tools.sh helm)
PATH=$tools:$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files
mkdir "$files"

fail() { echo "$*" >&2; exit 1; }

# archive FOLDER: packs $work/FOLDER.
archive() {
    tar -C "$work" -c --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner "$1" | gzip -n >"$files/$1.tar.gz"
}

# Packs $work/charts, and a Kustomize base with the defaults of the operator's chart.
package_charts() {
    local base=kapacitor-kustomize-$version
    # Helm 4.2 ignores SOURCE_DATE_EPOCH.
    find "$work/charts" -exec touch --date="@$SOURCE_DATE_EPOCH" {} +
    helm package "$work"/charts/* --destination "$files" >/dev/null
    mkdir "$work/$base"
    {
        printf 'apiVersion: v1\nkind: Namespace\nmetadata:\n  name: kapacitor-system\n'
        helm template kapacitor-operator "$work/charts/kapacitor-operator" --namespace kapacitor-system --skip-tests --set crds.keep=false |
            grep -vE '^# Source: |^ +(helm.sh/chart|app.kubernetes.io/managed-by): '
    } >"$work/$base/operator.yaml"
    printf 'apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n  - operator.yaml\n' >"$work/$base/kustomization.yaml"
    archive "$base"
}

# finish OUT: adds the checksums, and replaces the folder OUT with the files.
finish() {
    (cd "$files" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)
    rm -rf "$1"
    mkdir -p "$(dirname "$1")"
    mv "$files" "$1"
}
