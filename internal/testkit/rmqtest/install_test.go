package rmqtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// aptSourceScript builds two packages, and an apt configuration that has no other source.
const aptSourceScript = `
chmod -R 755 greeter greeting
mkdir empty
for name in greeter greeting; do
	dpkg-deb --build $name
	cat $name/DEBIAN/control >>Packages
	printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %.64s\n\n' $name $(wc -c <$name.deb) "$(sha256sum $name.deb)" >>Packages
done
echo "deb [trusted=yes] copy:$PWD ./" >sources.list
cat >apt.conf <<END
Dir::Etc::sourcelist "$PWD/sources.list";
Dir::Etc::sourceparts "$PWD/empty";
Dir::Etc::parts "$PWD/empty";
APT::Update::Post-Invoke { "touch $PWD/hook-ran"; };
END`

// aptSource returns a directory with an apt source. Its program greeter needs a program of a second package.
func aptSource(t *testing.T) string {
	t.Helper()
	testtier.Program(t, "apt", "apt-get")

	const fields = "Version: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n"
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, fstest.MapFS{
		"greeter/DEBIAN/control":    {Data: []byte("Package: greeter\nDepends: greeting\n" + fields)},
		"greeter/usr/bin/greeter":   {Data: []byte("#!/bin/sh\ngreeting\n")},
		"greeting/DEBIAN/control":   {Data: []byte("Package: greeting\n" + fields)},
		"greeting/usr/bin/greeting": {Data: []byte("#!/bin/sh\necho hello\n")},
	}))

	build := exec.CommandContext(t.Context(), "sh", "-ec", aptSourceScript)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the packages: %v\n%s", err, out)
	}
	return dir
}

func TestPackagesAreUnpackedIntoTheCache(t *testing.T) {
	t.Parallel()
	dir := aptSource(t)
	unpack := func(noApt string) (string, error) {
		script := filepath.Join(testproc.Root(), "scripts", "apt-unpack.sh")
		cmd := exec.CommandContext(t.Context(), script, "greeter", "greeter")
		cmd.Env = append(os.Environ(), "APT_CONFIG="+dir+"/apt.conf", "XDG_CACHE_HOME="+dir, "REDELIVER_NO_APT="+noApt)
		out, err := cmd.CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}

	if out, err := unpack("1"); err == nil || !strings.Contains(out, "REDELIVER_NO_APT is set") {
		t.Fatalf("the download was not refused: %v\n%s", err, out)
	}

	if out, err := unpack(""); err != nil {
		t.Fatalf("unpacking: %v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(dir, "hook-ran")); err == nil {
		t.Error("a hook of the machine's apt ran")
	}

	launchers, err := unpack("1") // the cache needs no apt
	testkit.Must(t, err)
	out, err := exec.CommandContext(t.Context(), filepath.Join(launchers, "greeter")).CombinedOutput()
	if err != nil || string(out) != "hello\n" {
		t.Errorf("the unpacked program printed %q: %v", out, err)
	}
}
