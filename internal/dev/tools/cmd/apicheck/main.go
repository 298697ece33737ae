// Command apicheck fails if the API of a module has changed incompatibly, or has
// grown unintentionally.
//
//	apicheck KNOWN_DIR NEW_DIR OLD_DIR...
//
// It compares the module in NEW_DIR with each older version. The incompatible
// changes since the version in a directory named NAME must be exactly the lines of
// KNOWN_DIR/NAME.txt, without empty lines and lines that start with #. If that
// file does not exist, no incompatible change is allowed.
//
// The first OLD_DIR is the latest release. The exported names that it lacks must
// be exactly the lines of KNOWN_DIR/added.txt, in the same format.
//
// The comparison is that of apidiff -m -incompatible. That command is not used
// because it type-checks every function of every dependency, includes package
// main, and exits with status 0 when it finds changes.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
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
	current, err := openLoader(newDir, nil)
	if err != nil {
		return fmt.Errorf("load the current API: %w", err)
	}
	newModule, err := current.loadModule()
	if err != nil {
		return fmt.Errorf("load the current API: %w", err)
	}

	var problems []error
	for i, oldDir := range oldDirs {
		version := filepath.Base(oldDir)
		old, err := openLoader(oldDir, current)
		if err != nil {
			return fmt.Errorf("load the API of %s: %w", version, err)
		}
		oldModule, err := old.loadModule()
		if err != nil {
			return fmt.Errorf("load the API of %s: %w", version, err)
		}

		changes := findIncompatibleChanges(oldModule, newModule)
		err = compareWithList(changes, filepath.Join(knownDir, version+".txt"), "incompatible with "+version)
		problems = append(problems, err)

		if i == 0 {
			added := findAddedNames(oldModule, newModule)
			err = compareWithList(added, filepath.Join(knownDir, "added.txt"), "new exported name")
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

// compareWithList reports each change that knownFile lacks as the given problem, and each of its
// other lines as outdated.
func compareWithList(changes []string, knownFile, problem string) error {
	known, err := readKnownChanges(knownFile)
	if err != nil {
		return err
	}

	var problems []error
	for _, change := range changes {
		if !slices.Contains(known, change) {
			problems = append(problems, fmt.Errorf("%s: %s", problem, change))
		}
	}
	for _, change := range known {
		if !slices.Contains(changes, change) {
			problems = append(problems, fmt.Errorf("outdated line in %s: %s", knownFile, change))
		}
	}
	return errors.Join(problems...)
}

func findAddedNames(oldModule, newModule *apidiff.Module) []string {
	names := listNames(newModule)
	for name := range listNames(oldModule) {
		delete(names, name)
	}
	return slices.Sorted(maps.Keys(names))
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
