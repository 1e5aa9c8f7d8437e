#!/usr/bin/env bash
# dist.sh VERSION [OS_ARCH]...
#
# Builds the release files into dist/ and publishes nothing. Without targets it builds all of .goreleaser.yml. It signs
# them if GPG_FINGERPRINT names a key. GORELEASER names a program to use instead of the pinned one.
set -euo pipefail
cd "$(dirname "$0")/.."

export VERSION=$1
shift
goreleaser=${GORELEASER:-$(go tool -modfile=tools/goreleaser/go.mod -n goreleaser)}
flags=(--snapshot --clean)
[ -n "${GPG_FINGERPRINT-}" ] || flags+=(--skip=sign)

# The free goreleaser has no flag that selects the targets of a release.
targets=$*
[ -z "$targets" ] || export IMAGE_ARCHS="${*#*_}"
sed "${targets:+s/^\( *targets:\).*/\1 [${targets// /, }]/}" .goreleaser.yml |
	"$goreleaser" release --config - "${flags[@]}"

# goreleaser gives this file its release name only when it uploads.
cp terraform-registry-manifest.json "dist/terraform-provider-redeliver_${VERSION}_manifest.json"
