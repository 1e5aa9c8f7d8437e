#!/usr/bin/env bash
# install.sh VERSION PLUGIN_DIR
#
# Copies the provider that "go install" has built into the local plugin mirror, for Terraform and for OpenTofu. Earlier
# versions stay, because lock files select them.
set -euo pipefail
version=$1 mirror=$2

if ! [[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]]; then
	echo "install.sh: Terraform cannot use the version \"$version\". Set VERSION to three numbers, such as 1.2.3." >&2
	exit 1
fi

program=$(go list -f '{{.Target}}' .)
platform=$(go env GOOS)_$(go env GOARCH)
name=terraform-provider-redeliver_v$version$(go env GOEXE)
replaced=
for host in registry.terraform.io registry.opentofu.org; do
	provider=$mirror/$host/redeliver/redeliver
	target=$provider/$version/$platform/$name
	cmp -s "$program" "$target" && continue
	[ ! -e "$target" ] || replaced=1
	mkdir -p "$(dirname "$target")"
	install -m 755 "$program" "$target"
done

echo "Installed the command redeliver in $(dirname "$program")."
echo "Installed the provider redeliver/redeliver $version in $mirror."
echo 'Run "terraform init" or "tofu init". Add -upgrade if the configuration uses an earlier build.'
if [ -n "$replaced" ]; then
	echo "Warning: this build replaced a different build of $version, so lock files have the wrong checksum."
	echo 'Delete the redeliver/redeliver block from .terraform.lock.hcl, then run init again.'
fi
newest=$(cd "$provider" && printf '%s\n' */ | tr -d / | grep -v -e - | sort -t . -k 1,1n -k 2,2n -k 3,3n | tail -n 1) || true
if [ "$newest" != "$version" ]; then
	echo "Warning: init does not select $version by default${newest:+; it prefers the installed $newest}."
	echo "Set version = \"$version\" in required_providers to use this build."
fi
