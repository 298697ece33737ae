package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const testChartMetadata = "name: divvy\nversion: 0.0.0\nappVersion: dev\ndependencies:\n  - name: other\n    version: 1.0.0\n"

// newChartRelease returns a release whose source has the given files and links, by their paths
// relative to the chart.
func newChartRelease(t *testing.T, files, links map[string]string) Release {
	t.Helper()
	r := Release{Version: "v1.2.3-rc.1+dirty", Source: t.TempDir(), Out: t.TempDir()}

	for name, text := range files {
		path := filepath.Join(r.Source, chartDir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(text), 0o600))
	}
	for name, target := range links {
		check(t, os.Symlink(target, filepath.Join(r.Source, chartDir, name)))
	}
	return r
}

// readRegularFiles returns the content of each regular file in a compressed archive.
func readRegularFiles(t *testing.T, path string) map[string]string {
	t.Helper()
	file, err := os.Open(path)
	check(t, err)
	defer file.Close()

	unzipped, err := gzip.NewReader(file)
	check(t, err)

	files := map[string]string{}
	archive := tar.NewReader(unzipped)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		check(t, err)

		text, err := io.ReadAll(archive)
		check(t, err)
		if header.Typeflag == tar.TypeReg {
			files[header.Name] = string(text)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestChartArchiveHasTheImageTagAndResolvesLinks(t *testing.T) {
	r := newChartRelease(t, map[string]string{
		"Chart.yaml":                    testChartMetadata,
		"templates/pod.yaml":            "pod",
		"templates/.pod.yaml.swp":       "hidden",
		"../../mixin/alerts.yaml":       "alerts",
		"../../mixin/dashboards/a.json": "dashboard",
	}, map[string]string{
		"alerts.yaml": "../../mixin/alerts.yaml",
		"dashboards":  "../../mixin/dashboards",
	})
	check(t, r.writeChart())

	got := readRegularFiles(t, filepath.Join(r.Out, "divvy-1.2.3-rc.1-dirty.tgz"))
	want := map[string]string{
		"divvy/Chart.yaml": "name: divvy\nversion: \"1.2.3-rc.1-dirty\"\nappVersion: \"1.2.3-rc.1-dirty\"\n" +
			"dependencies:\n  - name: other\n    version: 1.0.0\n",
		"divvy/templates/pod.yaml": "pod",
		"divvy/alerts.yaml":        "alerts",
		"divvy/dashboards/a.json":  "dashboard",
	}
	if !maps.Equal(got, want) {
		t.Errorf("the archive has\n%q, want\n%q", got, want)
	}
}

func TestIncompleteChartIsRejected(t *testing.T) {
	f := func(metadata string, links map[string]string, want string) {
		t.Helper()
		r := newChartRelease(t, map[string]string{"Chart.yaml": metadata}, links)

		err := r.writeChart()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	f("name: divvy\nversion: 0.0.0\n", nil, "appVersion:")
	f(testChartMetadata, map[string]string{"alerts.yaml": "missing"}, "alerts.yaml")
}

func TestChartPullsFromTheRepositoryOfTheRelease(t *testing.T) {
	r := Release{Version: "v1.2.3", Source: "..", Out: t.TempDir(), Repository: "ghcr.io/fork/divvy"}
	check(t, r.writeChart())

	values := readRegularFiles(t, filepath.Join(r.Out, "divvy-1.2.3.tgz"))["divvy/values.yaml"]
	if !strings.Contains(values, "repository: ghcr.io/fork/divvy\n") {
		t.Errorf("the values are:\n%s", values)
	}
}
