#!/usr/bin/env bash
# test-install.sh
#
# Installs the project as a user would, outside the checkout and in a temporary home: from the release files, and from a
# git URL. After each install it applies examples/quickstart and consumes a message. "make test-install" runs it with a
# private broker.
set -euo pipefail
cd "$(dirname "$0")/.."
: "${REDELIVER_TEST_AMQP_URL:?is not set. Run make test-install, which starts a broker.}"

module=github.com/redeliver/terraform-provider-redeliver
name='terraform-provider-redeliver'
version=0.99.0
platform=$(go env GOOS)_$(go env GOARCH)
terraform=$(scripts/terraform.sh)
tofu=$(command -v tofu || scripts/terraform.sh tofu)
GORELEASER=${GORELEASER:-$(go tool -modfile=tools/goreleaser/go.mod -n goreleaser)}

# The build cache is shared for speed. The module cache is private, because the version above must not get into the real
# one. The real one serves as the first proxy.
GOCACHE=$(go env GOCACHE)
GOPROXY=file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
PATH=$(go env GOROOT)/bin:$PATH
work=$(mktemp -d)
export GORELEASER GOCACHE GOPROXY GOPATH=$work/go GOMODCACHE=$work/modules GOFLAGS="-modcacherw ${GOFLAGS-}"
export GOPRIVATE=$module GOSUMDB=off GNUPGHOME=$work/gnupg GIT_ALLOW_PROTOCOL=file CHECKPOINT_DISABLE=1
# shellcheck disable=SC2086 # these expand to names
unset ${!TF_*} ${!XDG_*} GOBIN GIT_CONFIG_GLOBAL MAKEFLAGS
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT

fail() {
	echo "test-install.sh: $*" >&2
	exit 1
}

# prints TEXT COMMAND...: the command must succeed, and its output must contain the text.
prints() {
	local output
	output=$("${@:2}" 2>&1) || fail "\"${*:2}\" failed:"$'\n'"$output"
	grep -qF -e "$1" <<<"$output" || fail "\"${*:2}\" did not print \"$1\":"$'\n'"$output"
}

# new_user NAME: switches to an empty home. Its git fetches the module from the local repository.
new_user() {
	echo "=== $1 (at $SECONDS s)"
	export HOME=$work/$1
	mkdir "$HOME"
	git config --global user.name test
	git config --global user.email test@example.com
	git config --global "url.file://$work/origin.insteadOf" "https://$module"
}

# use CLI REDELIVER: initializes and applies a new configuration, verifies it, consumes a message, and destroys it.
use() {
	cd "$(mktemp -d "$HOME/config.XXXXXX")"
	cp "$work/origin/examples/quickstart/main.tf" .
	prints "redeliver/redeliver v$version" "$1" init -no-color
	prints 'Apply complete' "$1" apply -no-color -auto-approve
	"$1" output -raw manifest >manifest.json
	prints orders "$2" verify manifest.json
	prints 'consumed 42' "$work/app/app" 42
	prints 'Destroy complete' "$1" destroy -no-color -auto-approve
}

# The repository is a copy of the working tree, so the test covers uncommitted changes.
mkdir "$work/origin"
git ls-files -co --exclude-standard | grep -vxFf <(git ls-files -d) | tar -cf - -T - | tar -xf - -C "$work/origin"
new_user maintainer
cd "$work/origin"
git init -q -b main
git remote add origin "https://$module"
git add .
git commit -q -m Release
git tag "v$version"

mkdir -m 700 "$GNUPGHOME"
gpg -q --batch --passphrase '' --quick-generate-key test@example.com rsa2048 sign never
GPG_FINGERPRINT=test@example.com make dist TARGETS="$platform"
cd dist
sums=${name}_${version}_SHA256SUMS
prints 'Good signature' env LC_ALL=C gpg --verify "$sums.sig" "$sums"
for file in "$platform.zip" manifest.json; do
	prints "${name}_${version}_$file: OK" env LC_ALL=C sha256sum -c "$sums"
done
prints 2 grep -c '' "$sums"
for file in "redeliver_${version}_"{"$platform.tar.gz",image.tar}; do
	prints 'Good signature' env LC_ALL=C gpg --verify "$file.sig" "$file"
done
prints "redeliver:$version" tar -xOf "redeliver_${version}_image.tar" index.json

new_user developer
mkdir "$work/app"
cd "$work/app"
cp "$work/origin/scripts/testdata/app/main.go" .
go mod init example.com/app
go get "$module/redeliver/rabbitmq@v$version"
go mod tidy
go build
go install "$module/cmd/redeliver@v$version"
prints "redeliver $version " "$GOPATH/bin/redeliver" version
rm "$GOPATH/bin/redeliver"

new_user from-package
tar -xzf "$work/origin/dist/redeliver_${version}_$platform.tar.gz" -C "$HOME"
for file in completions/{redeliver.bash,_redeliver,redeliver.fish,redeliver.ps1} man/man1/redeliver.1; do
	[ -s "$HOME/$file" ] || fail "the archive of the command lacks $file"
done
prints "redeliver $version " "$HOME/redeliver" version
for host in registry.terraform.io registry.opentofu.org; do
	mkdir -p "$HOME/.terraform.d/plugins/$host/redeliver/redeliver"
	cp "$work/origin/dist/${name}_${version}_$platform.zip" "$HOME/.terraform.d/plugins/$host/redeliver/redeliver"
done
for cli in "$terraform" "$tofu"; do
	use "$cli" "$HOME/redeliver"
done

new_user from-git
clone=$HOME/clone
git clone -q "file://$work/origin" "$clone"
prints "redeliver/redeliver $version in" make -C "$clone" install
prints "redeliver $version " "$GOPATH/bin/redeliver" version
for cli in "$terraform" "$tofu"; do
	use "$cli" "$GOPATH/bin/redeliver"
done

echo "=== a changed build leaves lock files valid, and init -upgrade selects it (at $SECONDS s)"
echo 'func init() { log.SetPrefix("changed ") }' >>"$clone/main.go"
git -C "$clone" commit -q -a -m Change
changed=$("$clone/scripts/version.sh")
prints "redeliver/redeliver $changed in" make -C "$clone" install
for config in "$HOME"/config.*/.terraform.lock.hcl; do
	cd "$(dirname "$config")"
	cli=$terraform
	! grep -q registry.opentofu.org .terraform.lock.hcl || cli=$tofu
	prints "redeliver/redeliver v$version" "$cli" init -no-color
	prints 'is valid' "$cli" validate -no-color
	prints "redeliver/redeliver v$changed" "$cli" init -no-color -upgrade
done

echo "=== a replaced build prints a fix that works (at $SECONDS s)"
git -C "$clone" checkout -q "v$version"
prints "it prefers the installed $changed" make -C "$clone" install
prints 'Delete the redeliver/redeliver block' make -C "$clone" install VERSION="$changed"
! "$cli" validate >/dev/null 2>&1 || fail "$cli accepted a provider with another checksum"
sed -i.old '/^provider ".*redeliver\/redeliver"/,/^}/d' .terraform.lock.hcl
prints "redeliver/redeliver v$changed" "$cli" init -no-color
prints 'is valid' "$cli" validate -no-color

make -s -C "$clone" uninstall
[ -z "$(find "$HOME/.terraform.d/plugins" -type f)" ] || fail "make uninstall left files in the plugin mirror"
echo "=== passed in $SECONDS s"
