#!/usr/bin/env bash
# workspace.sh
#
# Prints the path of a Go workspace with the modules of modules.sh and the versions of tools/newest.mod. Tests and
# linters use it as GOWORK. They then share every compiled package with each other, the demos and make install.
set -euo pipefail
cd "$(dirname "$0")/.."

dir=bin/workspace
mkdir -p $dir
# put NAME: writes the standard input to a file. Another run may be reading that file.
put() {
	cat >"$dir/$1.$$"
	if cmp -s "$dir/$1.$$" "$dir/$1"; then rm "$dir/$1.$$"; else mv "$dir/$1.$$" "$dir/$1"; fi
}
sed 's/^module .*/module newest/' tools/newest.mod | put go.mod
put go.sum <tools/newest.sum
{
	grep '^go ' go.mod
	echo 'use .'
	scripts/modules.sh | sed 's|^|use ../../|'
} | put go.work
echo "$PWD/$dir/go.work"
