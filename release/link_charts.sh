#!/usr/bin/env bash
# Makes charts name their repository on GitHub, since Artifact Hub shows them without it: home,
# sources, icon, and the links of their READMEs.
#   link_charts.sh REPOSITORY TAG CHART...
# REPOSITORY is a URL. Each CHART is a folder, and is changed in place.
set -euo pipefail
repository=$1 tag=$2
shift 2
for chart; do
    cat >>"$chart/Chart.yaml" <<END
home: $repository
sources: [$repository]
icon: $repository/raw/$tag/daemon/server/web/src/ui/icon.svg
END
    files=$repository/blob/$tag
    sed -i -E -e "s#\]\(\.\./\.\./#]($files/#g" -e "s#\]\(\.\./#]($files/charts/#g" \
        -e "s#\]\(files/#]($files/charts/$(basename "$chart")/files/#g" "$chart/README.md"
done
