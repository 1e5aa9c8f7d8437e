#!/usr/bin/env bash
# terraform.sh [tofu]
#
# Prints the path of the command line that demos and tests drive: $TF_ACC_TERRAFORM_PATH, else a terraform or tofu of
# 1.8 or later on PATH, else OpenTofu as tools/tofu pins it, which it builds into the user's cache directory on first
# use. With "tofu" it is always OpenTofu.
set -euo pipefail
cd "$(dirname "$0")/.."
unset TF_CLI_CONFIG_FILE # it may name a file that is not there

# Providers have functions since 1.8.
recent() {
	local version
	version=$("$1" version -json 2>/dev/null | sed -n 's/.*"terraform_version": *"\([0-9.]*\).*/\1/p') || return 1
	case $version in '' | 0.* | 1.[0-7].*) return 1 ;; esac
}

missing='neither terraform nor tofu is on PATH'
[ -z "${1-}" ] || missing="$1 is not on PATH"
if [ -z "${1-}" ] && [ -n "${TF_ACC_TERRAFORM_PATH-}" ]; then
	command -v "$TF_ACC_TERRAFORM_PATH" || {
		echo "terraform.sh: TF_ACC_TERRAFORM_PATH is $TF_ACC_TERRAFORM_PATH, which is no program" >&2
		exit 1
	}
	exit
else
	for name in ${1:-terraform tofu}; do
		path=$(command -v "$name") || continue
		if recent "$path"; then
			echo "$path"
			exit
		fi
		missing="$path is older than 1.8"
	done
fi

version=$(sed -n 's|.*github.com/opentofu/opentofu v\([^ ]*\).*|\1|p' tools/tofu/go.mod)
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/opentofu-$version
if [ ! -x "$dir/tofu" ]; then
	{
		echo "$missing: building OpenTofu $version from source into $dir"
		echo "This takes 5 to 10 minutes, once. To skip it, install ${1:-terraform or tofu} first."
	} >&2
	mkdir -p "$dir"
	building=$dir/tofu.$$
	trap 'rm -f "$building"' EXIT
	CGO_ENABLED=0 GOWORK=off GOFLAGS='' go build -C tools/tofu -o "$building" \
		-ldflags "-s -w -X 'github.com/opentofu/opentofu/version.dev=no'" github.com/opentofu/opentofu/cmd/tofu >&2
	mv "$building" "$dir/tofu"
fi
echo "$dir/tofu"
