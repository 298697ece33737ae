package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A blobDescriptor names a blob of an OCI archive.
type blobDescriptor struct {
	Digest      string
	Annotations map[string]string
	Platform    struct{ Architecture string }
}

// An unpackedImage is the root file system and configuration of an image.
type unpackedImage struct {
	root                 string // its files
	User                 string
	Entrypoint, Cmd, Env []string
}

// unpackImage extracts the image with the given name suffix from the archive.
func unpackImage(t *testing.T, archive, suffix string) unpackedImage {
	t.Helper()
	if archive == "" {
		t.Skip("needs an image: make package")
	}
	blobs := t.TempDir()
	if out, err := exec.Command("tar", "-xf", archive, "-C", blobs).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v: %s", archive, err, out)
	}
	read := func(name string, into any) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(blobs, name))
		check(t, errors.Join(err, json.Unmarshal(text, into)))
	}
	blob := func(digest string) string { return "blobs/" + strings.Replace(digest, ":", "/", 1) }
	var names, platforms struct{ Manifests []blobDescriptor }
	read("index.json", &names)
	var found blobDescriptor
	for _, d := range names.Manifests {
		if strings.HasSuffix(d.Annotations["org.opencontainers.image.ref.name"], "-root") == (suffix == "-root") {
			found = d
		}
	}
	read(blob(found.Digest), &platforms)
	var manifest struct {
		Config blobDescriptor
		Layers []blobDescriptor
	}
	for _, d := range platforms.Manifests {
		if d.Platform.Architecture == runtime.GOARCH {
			read(blob(d.Digest), &manifest)
		}
	}
	var config struct{ Config unpackedImage }
	read(blob(manifest.Config.Digest), &config)
	config.Config.root = t.TempDir()
	for _, layer := range manifest.Layers {
		text, err := os.ReadFile(filepath.Join(blobs, blob(layer.Digest)))
		check(t, err)
		extractLayer(t, text, config.Config.root)
	}
	return config.Config
}

// extractLayer writes the files of a layer below root.
func extractLayer(t *testing.T, layer []byte, root string) {
	t.Helper()
	zip, err := gzip.NewReader(bytes.NewReader(layer))
	check(t, err)
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		check(t, err)
		name := filepath.Join(root, h.Name)
		switch h.Typeflag {
		case tar.TypeDir:
			check(t, os.MkdirAll(name, 0o755))
		case tar.TypeSymlink:
			check(t, os.Symlink(h.Linkname, name))
			continue
		default:
			text, err := io.ReadAll(r)
			check(t, errors.Join(err, os.WriteFile(name, text, 0o600)))
		}
		check(t, errors.Join(os.Chown(name, h.Uid, h.Gid), os.Chmod(name, h.FileInfo().Mode())))
	}
}
