#!/usr/bin/env bash
# moto.sh
#
# Prints the folder that moto is installed in, an emulator of AWS that test-full runs some tests on too. It installs moto from
# conda-forge the first time, 470 MB. If that is not possible it prints nothing, and those tests are skipped.
# If CI is set, it fails instead.
set -euo pipefail

version=5.1.22
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/moto-$version
skip() {
	echo "skipping the tests on moto: $1" >&2
	[ -z "${CI-}" ] || exit 1
	exit 0
}

if [ ! -e "$dir/.installed" ]; then
	command -v micromamba >/dev/null || skip "micromamba is not installed"
	echo "installing moto $version from conda-forge, once" >&2
	mkdir -p "$(dirname "$dir")"
	exec 9>"$dir.lock"
	flock 9
	if [ ! -e "$dir/.installed" ]; then # by another process, meanwhile
		rm -rf "$dir"
		micromamba create -y -q -p "$dir" -c conda-forge "moto=$version" >&2 || skip "it cannot be installed"
		touch "$dir/.installed"
	fi
fi
echo "$dir"
