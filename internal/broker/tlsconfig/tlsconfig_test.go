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
		if got, err := Read(CA, name); err != nil || string(got) != "--" {
			t.Errorf("file %q: %q, %v", content, got, err)
		}
	}
	if err := os.Truncate(name, maxFileSize+1); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(CA, name); err == nil || !strings.Contains(err.Error(), "larger than 8 MiB") {
		t.Errorf("a file over the limit: %v", err)
	}
}
