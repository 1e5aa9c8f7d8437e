package interop_test

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// ociDocument has the fields that the test reads from an index, a manifest or a configuration.
type ociDocument struct {
	Manifests, Layers []struct{ Digest string }
	OS, Architecture  string
	Config            struct {
		Digest, User    string
		Entrypoint, Env []string
	}
}

// unpackImage runs "make image", and returns the image's root directory and configuration.
func unpackImage(t *testing.T) (string, ociDocument) {
	t.Helper()
	layout, root := t.TempDir(), t.TempDir()
	testkit.Must(t, tool("make", "-C", "../../..", "image"))
	testkit.Must(t, tool("tar", "-xf", "../../../bin/image.tar", "-C", layout))
	blob := func(digest string) string {
		return filepath.Join(layout, "blobs", strings.Replace(digest, ":", "/", 1))
	}
	read := func(file string) (d ociDocument) {
		text, err := os.ReadFile(file)
		testkit.Must(t, err)
		testkit.Must(t, json.Unmarshal(text, &d))
		return d
	}
	manifest := read(filepath.Join(layout, "index.json"))
	for len(manifest.Manifests) > 0 {
		manifest = read(blob(manifest.Manifests[0].Digest))
	}
	for _, layer := range manifest.Layers {
		testkit.Must(t, tool("tar", "-xpzf", blob(layer.Digest), "-C", root))
	}
	return root, read(blob(manifest.Config.Digest))
}

func TestImage(t *testing.T) {
	parallel(t)
	root, image := unpackImage(t)
	config := image.Config
	if image.OS != "linux" || image.Architecture != runtime.GOARCH || config.User != "65532:65532" {
		t.Fatalf("the image has the wrong platform or user: %+v", image)
	}

	var runs atomic.Int32
	app := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) == "42" {
			runs.Add(1)
		}
	}))
	t.Cleanup(app.Close)

	// The command trusts the application only if it reads the image's CA certificates.
	bundle := filepath.Join(root, "etc/ssl/certs/ca-certificates.crt")
	roots, err := os.ReadFile(bundle)
	testkit.Must(t, err)
	if n := strings.Count(string(roots), "BEGIN CERTIFICATE"); n < 50 {
		t.Errorf("the image has only %d CA certificates", n)
	}
	roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: app.Certificate().Raw})...)
	testkit.Must(t, os.WriteFile(bundle, roots, 0))

	b := newBacklog(t, root, redeliver.Outgoing{Body: []byte("42")})
	enter, manifest := []string{"PATH=" + filepath.Join(root, "bin"), "SSL_CERT_FILE=" + bundle}, b.file
	if os.Geteuid() == 0 {
		chroot, err := exec.LookPath("chroot")
		testkit.Must(t, err)
		enter, manifest = []string{chroot, "--userspec=" + config.User, root}, "/orders.json"
	}
	args := []string{"consume", manifest, "--url", app.URL}
	b.drain(t, serve(t, slices.Concat([]string{b.env}, config.Env, enter, config.Entrypoint, args)...), patience, 0)
	if n := runs.Load(); n != 1 {
		t.Errorf("the application got the message %d times, want once", n)
	}
}
