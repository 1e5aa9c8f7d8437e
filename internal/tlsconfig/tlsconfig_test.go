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
	if err := os.WriteFile(name, []byte("\ufeff-----BEGIN"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := read(CA, name); err != nil || string(got) != "-----BEGIN" {
		t.Errorf("a file with a byte order mark: %q, %v", got, err)
	}
	if err := os.Truncate(name, maxFileSize+1); err != nil {
		t.Fatal(err)
	}
	if _, err := read(CA, name); err == nil || !strings.Contains(err.Error(), "larger than 8 MiB") {
		t.Errorf("a file over the limit: %v", err)
	}
}
