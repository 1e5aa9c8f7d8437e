#!/usr/bin/env bash
# each-module.sh COMMAND [ARG]...
#
# Runs a command in every module of modules.sh, even if it fails in one.
# A "-modfile=tools/go.mod" among the arguments is made absolute first.
set -euo pipefail
cd "$(dirname "$0")/.."

args=()
for arg in "$@"; do
	args+=("${arg/#-modfile=tools/-modfile=$PWD/tools}")
done
code=0
for module in $(scripts/modules.sh); do
	(cd "$module" && "${args[@]}") || code=$?
done
exit "$code"
