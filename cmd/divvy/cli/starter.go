package cli

import (
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// This file holds the configurations and tests that divvy init writes.

//go:embed *.alloy *.test.yaml
var files embed.FS

// A starter is a configuration.
type starter struct {
	name, summary string
	needs         string // a component type that only the builds which can run it have
}

// starters are the configurations that a build can run.
type starters []starter

// listStarters returns the configurations for a build with these component types.
func listStarters(kinds []component.Kind) starters {
	all := starters{
		{"host", "metrics and log files of this machine", "prometheus.exporter.unix"},
		{"docker", "metrics and logs of containers", "discovery.docker"},
		{"kubernetes", "metrics and logs of pods", "discovery.kubernetes"},
		{"otlp", "metrics, logs and traces from applications", "otelcol.receiver.otlp"},
	}
	return slices.DeleteFunc(all, func(s starter) bool {
		return !slices.ContainsFunc(kinds, func(k component.Kind) bool { return k.Name == s.needs })
	})
}

func (list starters) listNames() (names []string) {
	for _, s := range list {
		names = append(names, s.name)
	}
	return names
}

// formatTable returns a line for each configuration, after a newline.
func (list starters) formatTable() (table string) {
	for _, s := range list {
		table += fmt.Sprintf("\n  %-11s %s", s.name, s.summary)
	}
	return table
}

// writeSecret creates a secret for a cluster in dir, and returns its path. It keeps an existing one, which
// running nodes may have.
func writeSecret(dir string) (path string, err error) {
	path = filepath.Join(dir, "cluster.secret")
	err = createFile(path, []byte(rand.Text()+"\n"), 0o600)
	if errors.Is(err, fs.ErrExist) {
		return path, nil
	}
	return path, err
}

// writeStarter creates a configuration and its test in dir, and returns their paths. It writes both files
// or neither, and replaces none.
func writeStarter(kind, dir string) (config, test string, err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", "", err
	}

	config = filepath.Join(dir, kind+".alloy")
	if err := copyEmbedded(config); err != nil {
		return "", "", err
	}

	test = filepath.Join(dir, kind+".test.yaml")
	if err := copyEmbedded(test); err != nil {
		return "", "", errors.Join(err, os.Remove(config))
	}
	return config, test, nil
}

// copyEmbedded writes the embedded file with the same name to path, which must not exist.
func copyEmbedded(path string) error {
	content, err := files.ReadFile(filepath.Base(path))
	if err != nil {
		return err
	}

	err = createFile(path, content, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, so nothing was written; move it, or name another directory", path)
	}
	return err
}

// createFile writes a file that must not exist.
func createFile(path string, content []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}

	_, err = f.Write(content)
	err = errors.Join(err, f.Close())
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
