// Command image builds the OCI image of redeliver, without a container engine or a base image.
//
//	image DIRECTORY VERSION ARCH...
//
// It runs in the repository's root, and writes an OCI image layout. The same source and Go version give the same bytes.
package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// user is numeric, so that Kubernetes can check runAsNonRoot.
const user = "65532:65532"

func main() {
	log.SetFlags(0)
	if len(os.Args) < 4 {
		log.Fatal("usage: image DIRECTORY VERSION ARCH...")
	}
	dir, version, archs := os.Args[1], os.Args[2], os.Args[3:]
	name := "localhost/redeliver:" + version
	out := must(layout.Write(dir, empty.Index))

	var index v1.ImageIndex = empty.Index
	// Docker's classic image store reads manifest.json instead of the index, and needs a tag for each architecture.
	var docker tarball.Manifest
	for _, arch := range archs {
		img := image(version, arch, layer(compile(dir, version, arch)))
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: img, Descriptor: v1.Descriptor{Platform: must(img.ConfigFile()).Platform()},
		})
		tag, m := name, must(img.Manifest())
		if len(archs) > 1 {
			tag += "-" + arch
		}
		docker = append(docker, tarball.Descriptor{
			Config: blob(m.Config), Layers: []string{blob(m.Layers[0])}, RepoTags: []string{tag},
		})
	}
	check(out.AppendIndex(index, layout.WithAnnotations(map[string]string{
		"org.opencontainers.image.ref.name": version, "io.containerd.image.name": name,
	})))
	check(out.WriteFile("manifest.json", must(json.Marshal(docker)), 0o644))
}

func blob(d v1.Descriptor) string { return path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex) }

// compile returns the command, built with the flags of .goreleaser.yml.
func compile(dir, version, arch string) []byte {
	file := filepath.Join(dir, "redeliver")
	defer os.Remove(file)
	cmd := exec.CommandContext(context.Background(), "go", "build", "-trimpath", "-modfile=tools/newest.mod",
		"-ldflags=-s -w -X main.version="+version, "-o", file, "./cmd/redeliver")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch)
	cmd.Stderr = os.Stderr
	check(cmd.Run())
	return must(os.ReadFile(file))
}

func image(version, arch string, files v1.Layer) v1.Image {
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img = must(mutate.ConfigFile(img, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User: user, Entrypoint: []string{"redeliver"}, Env: []string{"PATH=/bin"}, WorkingDir: "/",
			Labels: map[string]string{"org.opencontainers.image.version": version},
		},
	}))
	return must(mutate.AppendLayers(img, files))
}

// layer returns the whole file system. Root owns every file.
func layer(program []byte) v1.Layer {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	add := func(name string, mode int64, content []byte) {
		check(w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(content))}))
		must(w.Write(content))
	}
	for _, dir := range []string{"bin/", "etc/", "etc/ssl/", "etc/ssl/certs/"} {
		add(dir, 0o755, nil)
	}
	add("tmp/", 0o1777, nil)
	add("bin/redeliver", 0o755, program)
	add("etc/passwd", 0o644, fmt.Appendf(nil, "nonroot:x:%s::/:/sbin/nologin\n", user))
	add("etc/ssl/certs/ca-certificates.crt", 0o644, certificates())
	add("LICENSE", 0o644, must(os.ReadFile("LICENSE")))
	check(w.Close())
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return must(tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching))
}

// certificates returns Mozilla's roots. It omits roots that are trusted only in part, because PEM cannot express that.
func certificates() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

func check(err error) {
	if err != nil {
		log.Fatal("image: ", err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
