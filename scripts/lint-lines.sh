#!/usr/bin/env bash
# lint-lines.sh COMMIT
#
# Fails if a Go line that was added or changed after the commit has more than 120 columns. A tab counts as one.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! git cat-file -e "$1" 2>/dev/null; then
	echo "lint-lines.sh: skipping the line lengths: this checkout lacks the history; run git fetch --unshallow" >&2
	exit
fi
diff=(git -c core.quotePath=false diff --no-color --no-ext-diff --no-prefix --find-renames --unified=0)
{
	"${diff[@]}" "$1" -- '*.go'
	git ls-files -o --exclude-standard '*.go' | while read -r file; do "${diff[@]}" --no-index /dev/null "$file" || :; done
} | LC_ALL=C tr -d '\200-\277' | LC_ALL=C awk '
	/^\+\+\+ / { file = $2; next }
	/^@@ / { line = int($3); next }
	/^\+/ {
		if (length - 1 > 120 && !/^\+\/\/go:/ && file !~ /\/testdata\//) {
			print file ":" line ": the line has " length - 1 " columns; wrap it at 120"
			failed = 1
		}
		line++
	}
	END { exit failed }'
