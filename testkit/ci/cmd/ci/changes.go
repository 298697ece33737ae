package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/testkit/ci"
)

// listChangedFiles returns the files that differ from a commit, and new files.
// An empty commit means HEAD or, if no file differs from HEAD, its parent.
func listChangedFiles(commit string) ([]string, error) {
	bases := []string{"HEAD", "HEAD~"}
	if commit != "" {
		bases = []string{commit}
	}

	untracked, err := readOutput(newCommand("git", "ls-files", "-z", "--others", "--exclude-standard"))
	if err != nil {
		return nil, err
	}

	var files []string
	for _, base := range bases {
		tracked, err := readOutput(newCommand("git", "diff", "-z", "--name-only", "--no-renames", base, "--"))
		if err != nil {
			return nil, err
		}
		files = strings.FieldsFunc(string(slices.Concat(tracked, untracked)), func(r rune) bool { return r == 0 })
		if len(files) > 0 {
			break
		}
	}
	return files, nil
}

// findNestedModules returns the directories of the nested modules that contain any of the files.
func findNestedModules(files []string) (modules []string) {
	for _, file := range files {
		for dir := filepath.Dir(file); dir != "."; dir = filepath.Dir(dir) {
			if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
				modules = append(modules, dir)
				break
			}
		}
	}

	slices.Sort(modules)
	return slices.Compact(modules)
}

// listPackages returns the packages of the module by directory.
func listPackages() (map[string]ci.Package, error) {
	out, err := readOutput(goCommand("list", "-e", "-json=ImportPath,Module,Imports,TestImports,XTestImports", "./..."))
	if err != nil {
		return nil, err
	}

	packages := map[string]ci.Package{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p struct {
			ImportPath                         string
			Module                             struct{ Path string }
			Imports, TestImports, XTestImports []string
		}
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}

		toDirs := func(paths []string) (own []string) {
			for _, path := range paths {
				if dir, ok := strings.CutPrefix(path, p.Module.Path+"/"); ok {
					own = append(own, dir)
				}
			}
			return own
		}
		packages[strings.TrimPrefix(p.ImportPath, p.Module.Path+"/")] = ci.Package{
			Imports:     toDirs(p.Imports),
			TestImports: toDirs(slices.Concat(p.TestImports, p.XTestImports)),
		}
	}
	return packages, nil
}

// readOutput runs a command and returns its standard output.
func readOutput(cmd *exec.Cmd) ([]byte, error) {
	cmd.Stdout = nil
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", strings.Join(cmd.Args, " "), err)
	}
	return out, nil
}
