package rmqtest

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestServerIsFoundInEachLayout(t *testing.T) {
	t.Parallel()
	root, err := filepath.EvalSymlinks(t.TempDir())
	testkit.Must(t, err)
	program := &fstest.MapFile{Mode: 0o755}
	testkit.Must(t, os.CopyFS(root, fstest.MapFS{
		"wrapper/sbin/rabbitmq-server": program,
		"archive/sbin/rabbitmq-server": program, "archive/plugins/rabbit_common-4.1.2/x": {},
		"prefix/bin/rabbitmq-server":               program,
		"prefix/lib/rabbitmq/sbin/rabbitmq-server": program, "prefix/lib/rabbitmq/plugins/rabbit_common-4.1.2.ez": {},
	}))
	testkit.Must(t, os.Symlink("archive/sbin/rabbitmq-server", filepath.Join(root, "link")))
	for name, bin := range map[string]string{
		"archive/sbin/rabbitmq-server": "archive/sbin", "link": "archive/sbin",
		"prefix/bin/rabbitmq-server": "prefix/lib/rabbitmq/sbin",
	} {
		got := firstServer("", filepath.Join(root, "wrapper/sbin/rabbitmq-server"), filepath.Join(root, name))
		if got != (native{bin: filepath.Join(root, bin), version: "4.1.2"}) {
			t.Errorf("%s leads to %s", name, got)
		}
	}
}
