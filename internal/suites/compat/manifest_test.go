package compat_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestManifests has the library load every manifest that a release's provider wrote.
func TestManifests(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, r release) {
		files, err := filepath.Glob(r.fixture("*", "manifests", "*.json"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no manifests: %v", err)
		}
		for _, file := range files {
			manifest, err := redeliver.LoadManifest(file)
			if err != nil {
				r.broken(t, "their manifest is refused: %v", err)
			} else if !bytes.Equal(manifest.Bytes(), read(t, file)) {
				r.broken(t, "the manifest in %s is not what was read", file)
			}
		}
	})
}
