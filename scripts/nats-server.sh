#!/usr/bin/env bash
# nats-server.sh
#
# Prints the path of the nats-server that tests and demos run: $REDELIVER_TEST_NATS_SERVER, else the version that
# tools/nats-server pins, which it builds into the user's cache directory on first use.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ -n "${REDELIVER_TEST_NATS_SERVER-}" ]; then
	echo "$REDELIVER_TEST_NATS_SERVER"
	exit
fi
package=github.com/nats-io/nats-server/v2
version=$(sed -n "s|.*$package v\([^ ]*\).*|\1|p" tools/nats-server/go.mod)
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/nats-server-$version
if [ ! -x "$dir/nats-server" ]; then
	echo "building nats-server $version into $dir; this takes a minute or two, once" >&2
	mkdir -p "$dir"
	building=$dir/nats-server.$$
	trap 'rm -f "$building"' EXIT
	CGO_ENABLED=0 GOWORK=off GOFLAGS='' go build -C tools/nats-server -o "$building" "$package" >&2
	mv "$building" "$dir/nats-server"
fi
echo "$dir/nats-server"
