#!/usr/bin/env bash
# modules.sh
#
# Prints the directories of the root module and of the nested modules that require it.
set -euo pipefail
cd "$(dirname "$0")/.."

echo .
find ./bench ./examples ./internal -name node_modules -prune -o -name testdata -prune -o -name go.mod -print |
	sed 's|/go.mod$||' | sort
