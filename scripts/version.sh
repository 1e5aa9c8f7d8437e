#!/usr/bin/env bash
# version.sh
#
# Prints the version of this checkout. An unchanged checkout of the tag v1.2.3 is 1.2.3. Any later build is 1.2.TIME,
# and 0.0.TIME without a tag. TIME is the commit's time in UTC, or the current time if there are uncommitted changes.
#
# The time is the patch number because terraform init selects no prerelease unless the configuration names it. A changed
# build gets a new version because a lock file holds the checksum of each version.
set -euo pipefail
cd "$(dirname "$0")/.."

tag=v0.0.0
time=$(date -u +%Y%m%d%H%M%S)
if [ -e .git ]; then
	tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*.*.*' 2>/dev/null) || tag=v0.0.0
	changes=$(git status --porcelain)
	if [ -z "$changes" ]; then
		if git describe --tags --exact-match --match "$tag" >/dev/null 2>&1; then
			echo "${tag#v}"
			exit
		fi
		time=$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)
	fi
fi
IFS=. read -r major minor _ <<<"${tag#v}"
echo "$major.$minor.$time"
