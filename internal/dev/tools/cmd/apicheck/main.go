// Command apicheck fails if the API of a module has changed incompatibly.
//
//	apicheck KNOWN_DIR NEW_DIR OLD_DIR...
//
// It compares the module in NEW_DIR with each older version. The incompatible
// changes since the version in a directory named NAME must be exactly the lines of
// KNOWN_DIR/NAME.txt, without empty lines and lines that start with #. If that
// file does not exist, no incompatible change is allowed.
//
// The comparison is that of apidiff -m -incompatible. That command is not used
// because it type-checks every function of every dependency, includes package
// main, and exits with status 0 when it finds changes.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: apicheck KNOWN_DIR NEW_DIR OLD_DIR...")
		os.Exit(2)
	}
	if err := checkAPI(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// checkAPI returns an error that lists every unexpected difference.
func checkAPI(knownDir, newDir string, oldDirs []string) error {
	newModule, err := loadModule(newDir)
	if err != nil {
		return fmt.Errorf("load the current API: %w", err)
	}
	var problems []error
	for _, oldDir := range oldDirs {
		version := filepath.Base(oldDir)
		oldModule, err := loadModule(oldDir)
		if err != nil {
			return fmt.Errorf("load the API of %s: %w", version, err)
		}
		knownFile := filepath.Join(knownDir, version+".txt")
		known, err := readKnownChanges(knownFile)
		if err != nil {
			return err
		}
		changes := findIncompatibleChanges(oldModule, newModule)
		for _, change := range changes {
			if !slices.Contains(known, change) {
				problems = append(problems, fmt.Errorf("incompatible with %s: %s", version, change))
			}
		}
		for _, change := range known {
			if !slices.Contains(changes, change) {
				problems = append(problems, fmt.Errorf("outdated line in %s: %s", knownFile, change))
			}
		}
	}
	return errors.Join(problems...)
}

func findIncompatibleChanges(oldModule, newModule *apidiff.Module) []string {
	var changes []string
	for _, change := range apidiff.ModuleChanges(oldModule, newModule).Changes {
		if !change.Compatible {
			changes = append(changes, change.Message)
		}
	}
	slices.Sort(changes)
	return changes
}

func readKnownChanges(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return slices.DeleteFunc(strings.Split(string(data), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	}), nil
}
