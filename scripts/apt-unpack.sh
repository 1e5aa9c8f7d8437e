#!/usr/bin/env bash
# apt-unpack.sh PACKAGE PROGRAM...
#
# Downloads a package and the dependencies that this machine lacks from its apt sources, and unpacks them into the
# user's cache directory, once. Prints the directory with a launcher for each PROGRAM of /usr/bin. It needs no root and
# runs no script of a package, so the system gets no service or user. REDELIVER_NO_APT forbids the download.
set -euo pipefail

package=$1
shift
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/apt/$package
if [ -d "$dir" ]; then
	echo "$dir/launchers"
	exit
fi

fail() {
	echo "cannot download $package: $1" >&2
	exit 1
}
[ -z "${REDELIVER_NO_APT-}" ] || fail "REDELIVER_NO_APT is set, as under go test; make test-brokers downloads it"
command -v apt-get >/dev/null || fail "this machine has no apt-get"

echo "downloading $package into $dir, once; no system package is installed" >&2
mkdir -p "$(dirname "$dir")"
work=$(mktemp -d "$dir.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial cache/archives/partial tree/launchers

# apt keeps the machine's sources, keys and proxies, but gets its own state, in which no package is installed. The
# machine's lists may be empty or stale, and its hooks would write outside this directory.
: >status
cat >apt.conf <<-CONF
	Dir::State::lists "$work/lists";
	Dir::State::status "$work/status";
	Dir::State::extended_states "$work/extended_states";
	Dir::Cache "$work/cache";
	Dir::Cache::pkgcache "pkgcache.bin";
	Dir::Log "$work";
	Acquire::Languages "none";
	#clear APT::Update;
	#clear APT::Install;
	#clear AptCli::Hooks;
CONF
private_apt() { apt-get -qq -c apt.conf "$@" 2>>log; }
apt_failed() {
	cat log >&2
	fail "apt-get failed; check the network and apt's sources"
}

private_apt update >>log || : # an unrelated source may be broken
private_apt install --simulate --no-install-recommends "$package" >plan || apt_failed

architecture=$(dpkg --print-architecture)
is_installed() {
	dpkg-query -W -f '${db:Status-Status} ${Architecture}\n' "$1" 2>/dev/null | grep -qxE "installed ($architecture|all)"
}

wanted=()
while read -r _ name _; do
	case $name in
	# These must be in one tree, even if the machine has some of them. redis-server is a link into redis-tools.
	"$package" | *erlang* | redis-tools) wanted+=("$name") ;;
	*) is_installed "$name" || wanted+=("$name") ;;
	esac
done < <(grep '^Inst ' plan)

private_apt download "${wanted[@]}" >>log || apt_failed
for archive in ./*.deb; do
	dpkg-deb --extract "$archive" tree
done

# Debian's erl has its directory built in.
erl=tree/usr/lib/erlang/bin/erl
# shellcheck disable=SC2016 # the launcher sets the variable
[ ! -f $erl ] || sed -i 's|ROOTDIR=.*/usr/lib/erlang.*|ROOTDIR=$REDELIVER_TREE/usr/lib/erlang|' $erl

for program in "$@"; do
	[ -x "tree/usr/bin/$program" ] || fail "its files lack /usr/bin/$program"
	cat >"tree/launchers/$program" <<-'LAUNCHER'
		#!/bin/sh
		export REDELIVER_TREE="${0%/launchers/*}"
		export PATH="$PATH:$REDELIVER_TREE/usr/bin:$REDELIVER_TREE/bin"
		for libraries in "$REDELIVER_TREE"/lib/*-linux-* "$REDELIVER_TREE"/usr/lib/*-linux-*; do
		  export LD_LIBRARY_PATH="$libraries${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
		done
		exec "$REDELIVER_TREE/usr/bin/${0##*/}" "$@"
	LAUNCHER
	chmod +x "tree/launchers/$program"
done

# Another run may have been faster.
mv -T tree "$dir" 2>/dev/null || [ -d "$dir" ]
echo "$dir/launchers"
