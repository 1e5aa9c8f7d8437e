package compat_test

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestManifests has the library load every manifest that a release's provider wrote.
func TestManifests(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, r release) {
		files, err := filepath.Glob(r.ownPath("*", "manifests", "*.json"))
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

// TestPolicyDigests compares the digests that the release computed for its own and all earlier manifests. The
// provider's function is in the outputs of main.tf, so a plan shows if it changes.
func TestPolicyDigests(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	files, err := filepath.Glob(filepath.Join("testdata", "*", "*", "manifests", "*.json"))
	testkit.Must(t, err)
	out, err := cli(t, nil, append([]string{"manifest", "digest", "--output", "json"}, files...)...).Output()
	testkit.Must(t, err)
	var printed []struct {
		Policy string `json:"policy"`
	}
	if err := json.Unmarshal(out, &printed); err != nil || len(printed) != len(files) {
		t.Fatalf("want %d digests: %v\n%s", len(files), err, out)
	}
	var ofLibrary, ofCommand []string
	for i, file := range files {
		name := strings.TrimPrefix(filepath.ToSlash(file), "testdata/")
		ofLibrary = append(ofLibrary, name+" "+load(t, file).Policy())
		ofCommand = append(ofCommand, name+" "+printed[i].Policy)
	}

	old := latest.pinned(t, ofLibrary, "digests.txt")
	for _, line := range missing(old, ofLibrary) {
		latest.broken(t, "the library does not compute the digest %s", line)
	}
	for _, line := range missing(old, ofCommand) {
		latest.broken(t, "the command does not print the digest %s", line)
	}
}
