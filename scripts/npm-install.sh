#!/usr/bin/env bash
# npm-install.sh [check]
#
# Installs the SQS emulators and axe-core from npm, at the versions of the committed lock file, into a
# folder that git ignores. It does nothing where they are there, and only one process does it at a time: test
# binaries run it too. With "check" it only says whether it can.
set -euo pipefail
cd "$(dirname "$0")/../internal/testkit/sqstest/npm"

installed() { cmp -s package-lock.json node_modules/.installed; }

installed && exit
command -v npm >/dev/null || {
	echo "The SQS emulators need Node.js 26 and npm. Install them, and put them on PATH." >&2
	exit 1
}
[ "${1-}" != check ] || exit 0
echo "installing the SQS emulators from npm: 45 MB, once" >&2
# macOS has no flock, but has Perl. The lock lasts until this shell closes the file.
exec 9>.install.lock
if command -v flock >/dev/null; then flock 9; else perl -e 'flock STDOUT, 2 or die $!' >&9; fi
installed && exit # by another process, meanwhile
npm ci --ignore-scripts --engine-strict
cp package-lock.json node_modules/.installed
