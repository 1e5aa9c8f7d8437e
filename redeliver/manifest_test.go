package redeliver_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestLoadManifestForms(t *testing.T) {
	t.Parallel()
	doc, err := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: "orders", VHost: "caf\u00e9"}, AllowMessageLoss: true}.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	clean := string(doc.Encode())
	var oneLine bytes.Buffer
	if err := json.Compact(&oneLine, doc.Encode()); err != nil {
		t.Fatal(err)
	}
	for form, tc := range map[string]struct{ printed, want string }{
		"output -raw NAME":      {clean, clean},
		"output NAME":           {"<<EOT\n" + clean + "\nEOT\n", clean},
		"output NAME, one line": {strconv.Quote(oneLine.String()) + "\n", oneLine.String()},
		"output -json NAME":     {topology.CanonicalJSON(clean) + "\n", clean},
	} {
		powerShell, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(tc.printed, "\n", "\r\n"))
		for encoding, text := range map[string]string{"UTF-8": tc.printed, "BOM": "\ufeff" + tc.printed, "PowerShell": powerShell} {
			path := filepath.Join(t.TempDir(), "orders.json")
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			m, err := redeliver.LoadManifest(path)
			if got := strings.ReplaceAll(string(m.Bytes()), "\r\n", "\n"); err != nil || got != tc.want || m.VHost() != doc.VHost {
				t.Errorf("%s, %s: %v\n%s", form, encoding, err, got)
			}
		}
	}
}

func TestManifestSizeLimit(t *testing.T) {
	t.Parallel()
	text := bytes.Repeat([]byte("y"), topology.MaxManifestSize+1)
	path := filepath.Join(t.TempDir(), "large.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	_, parsed := redeliver.ParseManifest(text)
	_, loaded := redeliver.LoadManifest(path)
	for _, err := range []error{parsed, loaded} {
		if err == nil || !strings.Contains(err.Error(), "larger than 8 MiB") {
			t.Errorf("got %v", err)
		}
	}
}
