package tlsconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "ca.pem")
	for _, content := range []string{"\ufeff--", "\xff\xfe-\x00-\x00"} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Source(CA, name)(); err != nil || got != "--" {
			t.Errorf("file %q: %q, %v", content, got, err)
		}
	}
	if err := os.WriteFile(name, make([]byte, 8<<20+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Source(CA, name)(); err == nil || !strings.Contains(err.Error(), "larger than 8 MiB") {
		t.Errorf("a file over the limit: %v", err)
	}
}
