package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// chartDir is the directory of the Helm chart in divvy's module.
const chartDir = "deploy/helm/divvy"

// writeChart writes divvy-VERSION.tgz, the archive of the Helm chart. Its version and appVersion
// are the tag of the image.
func (r *Release) writeChart() error {
	dir := filepath.Join(r.Source, chartDir)
	files, err := listFiles(dir, "divvy")
	if err != nil {
		return err
	}

	metadata, err := os.ReadFile(filepath.Join(dir, "Chart.yaml"))
	if err != nil {
		return err
	}
	versioned, err := setChartVersions(string(metadata), r.imageTag())
	if err != nil {
		return err
	}

	for i, f := range files {
		switch f.Path {
		case "divvy/Chart.yaml":
			files[i] = File{Path: f.Path, Text: versioned}
		case "divvy/values.yaml":
			values, err := os.ReadFile(filepath.Join(dir, "values.yaml"))
			if err != nil {
				return err
			}
			files[i] = File{Path: f.Path, Text: strings.ReplaceAll(string(values), imageRepository, r.chooseRepository())}
		}
	}

	return writeCompressed(filepath.Join(r.Out, "divvy-"+r.imageTag()+".tgz"), func(w io.Writer) error {
		return writeTar(w, files, r.Time)
	})
}

// chooseRepository returns the name of the image, without a tag.
func (r *Release) chooseRepository() string { return cmp.Or(r.Repository, imageRepository) }

// setChartVersions returns the text of a Chart.yaml with another version and appVersion.
func setChartVersions(metadata, version string) (string, error) {
	for _, key := range []string{"version", "appVersion"} {
		line := regexp.MustCompile(`(?m)^` + key + `:.*$`)
		if !line.MatchString(metadata) {
			return "", fmt.Errorf("set the version in Chart.yaml: no line begins with %q", key+":")
		}
		metadata = line.ReplaceAllLiteralString(metadata, fmt.Sprintf("%s: %q", key, version))
	}
	return metadata, nil
}
