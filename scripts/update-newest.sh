#!/usr/bin/env bash
# update-newest.sh
#
# Raises every module that the programs or the library link, on any system, to its latest version in tools/newest.mod.
# A module stays as it is if its latest version needs a newer Go than the installed one.
set -euo pipefail
cd "$(dirname "$0")/.."
export GOTOOLCHAIN=local
newest=-modfile=tools/newest.mod

modules=$(
	for system in linux darwin windows; do
		GOOS=$system go list "$newest" -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}' \
			. ./cmd/... ./redeliver/...
	done | sort -u
)
outdated=$(xargs go list "$newest" -m -u -f '{{with .Update}}{{.Path}}@{{.Version}}{{end}}' <<<"$modules")
for module in $outdated; do
	code=0
	output=$(go get "$newest" "$module" 2>&1) || code=$?
	[ -z "$output" ] || echo "$output"
	[[ $code = 0 || $output = *'requires go >='* ]] || exit "$code"
done
go mod tidy "$newest"
