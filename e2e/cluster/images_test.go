package cluster

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
)

// imageRepository has all images of the tests. No registry serves it.
const imageRepository = "localhost/divvy-cluster-test"

// imageTags are derived from the content of the images, so a node never runs that of an earlier run.
type imageTags struct {
	current  string // the image of make package
	released string // the same with the binary of the latest release
	workload string
}

// An imageArchive is an archive in the format of docker save.
type imageArchive struct {
	files    map[string][]byte
	manifest []imageEntry
}

// An imageEntry is an element of manifest.json.
type imageEntry struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// An imageConfig has the fields of an image's configuration that a runtime needs.
type imageConfig struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
	Config       object `json:"config"`
	RootFS       struct {
		Type    string   `json:"type"`
		DiffIDs []string `json:"diff_ids"`
	} `json:"rootfs"`
}

// An image is a configuration with the names of its layers in an archive.
type image struct {
	config imageConfig
	layers []string
}

// loadImages writes one archive with all images into dir, and loads it into the nodes.
func loadImages(dir string) (tags imageTags, err error) {
	archive := &imageArchive{files: map[string][]byte{}}
	current, err := archive.copyImage(*imagePath)
	if err != nil {
		return tags, fmt.Errorf("read the image %s: %w", *imagePath, err)
	}

	released, err := archive.addProgram(current, "bin/divvy", *releasedPath)
	if err != nil {
		return tags, fmt.Errorf("build the image of the release: %w", err)
	}

	empty := image{config: imageConfig{Architecture: runtime.GOARCH, OS: "linux"}}
	empty.config.Config = object{"Entrypoint": []string{"/workload"}}
	workload, err := archive.addProgram(empty, "workload", *workloadPath)
	if err != nil {
		return tags, fmt.Errorf("build the image of the workload: %w", err)
	}

	tags.current = archive.addTag("current", current)
	tags.released = archive.addTag("released", released)
	tags.workload = archive.addTag("workload", workload)

	path := filepath.Join(dir, "images.tar")
	if err := archive.save(path); err != nil {
		return tags, fmt.Errorf("write %s: %w", path, err)
	}
	return tags, runHook(*loadCommand, path)
}

// copyImage copies the layers of the first image in another archive.
func (a *imageArchive) copyImage(path string) (img image, err error) {
	files, err := readTar(path)
	if err != nil {
		return img, err
	}

	var manifest []imageEntry
	if err := json.Unmarshal(files["manifest.json"], &manifest); err != nil {
		return img, fmt.Errorf("decode manifest.json: %w", err)
	}
	if len(manifest) == 0 {
		return img, errors.New("manifest.json lists no image")
	}

	img.layers = manifest[0].Layers
	for _, name := range img.layers {
		a.files[name] = files[name]
	}

	err = json.Unmarshal(files[manifest[0].Config], &img.config)
	return img, err
}

// addProgram returns base with one more layer, which has the program at source under a name.
func (a *imageArchive) addProgram(base image, name, source string) (image, error) {
	program, err := os.ReadFile(source)
	if err != nil {
		return image{}, err
	}

	var layer bytes.Buffer
	if err := writeTar(&layer, map[string][]byte{name: program}); err != nil {
		return image{}, err
	}
	digest := a.addBlob(layer.Bytes())

	base.layers = append(slices.Clone(base.layers), digest)
	base.config.RootFS.Type = "layers"
	base.config.RootFS.DiffIDs = append(slices.Clone(base.config.RootFS.DiffIDs), "sha256:"+digest)
	return base, nil
}

// addBlob adds a file, and returns its digest, which is also its name.
func (a *imageArchive) addBlob(content []byte) string {
	digest := fmt.Sprintf("%x", sha256.Sum256(content))
	a.files[digest] = content
	return digest
}

// addTag lists an image in the manifest, and returns its tag.
func (a *imageArchive) addTag(prefix string, img image) string {
	// The configuration consists of strings and of decoded JSON, so encoding does not fail.
	config, _ := json.Marshal(img.config)
	digest := a.addBlob(config)

	tag := prefix + "-" + digest[:12]
	a.manifest = append(a.manifest, imageEntry{digest, []string{imageRepository + ":" + tag}, img.layers})
	return tag
}

func (a *imageArchive) save(path string) error {
	manifest, err := json.Marshal(a.manifest)
	if err != nil {
		return err
	}
	a.files["manifest.json"] = manifest

	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(writeTar(f, a.files), f.Close())
}

func readTar(path string) (map[string][]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	files := map[string][]byte{}
	archive := tar.NewReader(f)
	for {
		header, err := archive.Next()
		if err == io.EOF {
			return files, nil
		}
		if err != nil {
			return nil, err
		}

		files[header.Name], err = io.ReadAll(archive)
		if err != nil {
			return nil, err
		}
	}
}

// writeTar writes an archive of executable files.
func writeTar(w io.Writer, files map[string][]byte) error {
	archive := tar.NewWriter(w)
	for name, content := range files {
		header := &tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}
