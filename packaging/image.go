package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the user ID of Alloy's image, so that volumes stay writable when the image is
// replaced.
const imageUser = 473

// imageRepository is the default of the chart. containerd, and so kind, imports the archive under
// this name.
const imageRepository = "ghcr.io/divvy-collector/divvy"

// An imageVariant is an image with the same files and a different user.
type imageVariant struct{ suffix, user string }

// variants are the images of a release. Alloy's image runs as root and its chart does not override
// that, so deployments that read a node's files with the chart need the second variant.
var variants = []imageVariant{
	{"", fmt.Sprintf("%[1]d:%[1]d", imageUser)},
	{"-root", "0:0"},
}

// imageTag returns the version as the tag of an image, which cannot contain a plus sign.
func (r *Release) imageTag() string {
	return strings.ReplaceAll(strings.TrimPrefix(r.Version, "v"), "+", "-")
}

// writeImage writes an OCI archive with an image for all platforms, in each variant.
// Docker, which reads manifest.json, finds each platform under a name of its own.
func (r *Release) writeImage(binaries []Binary, work string) error {
	base, err := r.baseLayer()
	if err != nil {
		return fmt.Errorf("make the base of the image: %w", err)
	}
	var layers []v1.Layer
	for _, b := range binaries {
		layer, err := r.buildLayer(listExecutables(b.Path))
		if err != nil {
			return err
		}
		layers = append(layers, layer)
	}
	version := r.imageTag()
	all := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	var docker []dockerImage
	for _, v := range variants {
		platforms := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
		for i, b := range binaries {
			image, err := r.buildImage(b.Arch, v.user, base, layers[i])
			if err != nil {
				return err
			}
			platforms = mutate.AppendManifests(platforms, mutate.IndexAddendum{
				Add:      image,
				Platform: &v1.Platform{OS: "linux", Architecture: b.Arch},
			})
			named, err := describeForDocker(image, "divvy:"+version+v.suffix+"-"+b.Arch)
			if err != nil {
				return err
			}
			docker = append(docker, named)
		}
		all = mutate.AppendManifests(all, mutate.IndexAddendum{
			Add: platforms,
			Annotations: map[string]string{
				"org.opencontainers.image.ref.name": version + v.suffix,
				"io.containerd.image.name":          r.chooseRepository() + ":" + version + v.suffix,
			},
		})
	}
	dir := filepath.Join(work, "image")
	if _, err := layout.Write(dir, all); err != nil {
		return err
	}
	manifest, err := json.Marshal(docker)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "manifest.json"), manifest, 0o644); err != nil {
		return err
	}
	return r.archiveDir(dir, filepath.Join(r.Out, "divvy-"+version+"-image.tar"))
}

// archiveDir writes the content of dir to the tar file called name.
func (r *Release) archiveDir(dir, name string) error {
	var files []File
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		inside, err := filepath.Rel(dir, path)
		files = append(files, File{Path: filepath.ToSlash(inside), Source: path})
		return err
	})
	if err != nil {
		return err
	}
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(writeTar(out, files, r.Time), out.Close())
}

// buildImage returns the image of one platform.
func (r *Release) buildImage(arch, user string, layers ...v1.Layer) (v1.Image, error) {
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.AppendLayers(image, layers...)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS = "linux"
	config.Architecture = arch
	config.Created = v1.Time{Time: r.Time}
	config.History = nil
	// The default command matches that of Alloy's image.
	config.Config = v1.Config{
		User:         user,
		Entrypoint:   []string{"/bin/divvy"},
		Cmd:          []string{"run", "/etc/alloy/config.alloy", "--storage.path=/var/lib/alloy/data"},
		Env:          []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		ExposedPorts: map[string]struct{}{"12345/tcp": {}},
		Volumes:      map[string]struct{}{"/var/lib/alloy": {}},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "divvy",
			"org.opencontainers.image.version":  r.Version,
			"org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.source":   "https://github.com/divvy-collector/divvy",
		},
	}
	return mutate.ConfigFile(image, config)
}

// listExecutables returns the binary and the links by which charts and manifests call it.
func listExecutables(path string) []File {
	return []File{
		{Path: "/bin/divvy", Source: path, Mode: 0o755},
		{Path: "/bin/alloy", Link: "divvy"},
		{Path: "/divvy", Link: "bin/divvy"},
	}
}

// baseLayer returns the system files that divvy needs: CA certificates, time zones and writable
// directories.
func (r *Release) baseLayer() (v1.Layer, error) {
	config, err := os.ReadFile("linux/image.alloy")
	if err != nil {
		return nil, err
	}
	zones, err := timeZones()
	if err != nil {
		return nil, err
	}
	return r.buildLayer(append(zones,
		File{Path: "/etc/ssl/certs/ca-certificates.crt", Text: encodeRootCAs()},
		File{Path: "/etc/passwd", Text: fmt.Sprintf("root:x:0:0:root:/:/sbin/nologin\nalloy:x:%[1]d:%[1]d::/var/lib/alloy:/sbin/nologin\n", imageUser)},
		File{Path: "/etc/group", Text: fmt.Sprintf("root:x:0:\nalloy:x:%d:\n", imageUser)},
		File{Path: "/etc/alloy/config.alloy", Text: string(config)},
		File{Path: "/tmp/", Mode: 0o1777},
		File{Path: "/var/lib/alloy/", Owner: imageUser},
		File{Path: "/var/lib/alloy/data/", Owner: imageUser},
		File{Path: "/var/lib/divvy/", Owner: imageUser},
	))
}

// encodeRootCAs returns the certificates that Mozilla trusts, in PEM.
func encodeRootCAs() string {
	var text bytes.Buffer
	for root := range bundle.Roots() {
		// Writing into a buffer does not fail.
		_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})
	}
	return text.String()
}

// timeZones returns the time zone database of the Go distribution.
func timeZones() ([]File, error) {
	root, err := goRoot()
	if err != nil {
		return nil, err
	}
	archive, err := zip.OpenReader(filepath.Join(root, "lib/time/zoneinfo.zip"))
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	var list []File
	for _, f := range archive.File {
		if strings.HasSuffix(f.Name, "/") {
			continue
		}
		in, err := f.Open()
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(in)
		if err := errors.Join(err, in.Close()); err != nil {
			return nil, err
		}
		list = append(list, File{Path: "/usr/share/zoneinfo/" + f.Name, Text: string(text)})
	}
	return list, nil
}

// buildLayer returns a layer of an image.
func (r *Release) buildLayer(files []File) (v1.Layer, error) {
	var archive bytes.Buffer
	if err := writeTar(&archive, files, r.Time); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}

// A dockerImage is an entry of manifest.json.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// describeForDocker returns the entry of an image called name.
func describeForDocker(image v1.Image, name string) (dockerImage, error) {
	blob := func(h v1.Hash) string { return "blobs/" + h.Algorithm + "/" + h.Hex }
	manifest, err := image.Manifest()
	if err != nil {
		return dockerImage{}, err
	}
	d := dockerImage{Config: blob(manifest.Config.Digest), RepoTags: []string{name}}
	for _, layer := range manifest.Layers {
		d.Layers = append(d.Layers, blob(layer.Digest))
	}
	return d, nil
}
