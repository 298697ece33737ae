package assist

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/parser"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

const extension = ".alloy"

// A fileCache reads each file once, so that a statement has one identity during a request.
type fileCache struct {
	open map[string]*outline.File
	disk map[string]*outline.File // nil for a file that cannot be read

	imported map[string]*outline.File // by the path without symbolic links
}

func newFileCache(open map[string]*outline.File) fileCache {
	c := fileCache{open: open, disk: map[string]*outline.File{}, imported: map[string]*outline.File{}}
	for _, name := range slices.Sorted(maps.Keys(open)) {
		c.imported[resolvePath(name)] = open[name]
	}
	return c
}

// resolvePath returns an absolute path, without symbolic links if the file exists.
func resolvePath(name string) string {
	path, _ := filepath.Abs(name)
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// readImported is like readFile, but returns the same file for all paths that lead to it.
func (c fileCache) readImported(name string) *outline.File {
	key := resolvePath(name)
	if c.imported[key] == nil {
		path, _ := filepath.Abs(name)
		c.imported[key] = c.readFile(path)
	}
	return c.imported[key]
}

// readFile returns an open file, or else that on the disk, or nil.
func (c fileCache) readFile(name string) *outline.File {
	if f := c.open[name]; f != nil {
		return f
	}
	if f, ok := c.disk[name]; ok {
		return f
	}

	c.disk[name] = nil
	if content, err := charset.ReadFile(name); err == nil {
		c.disk[name] = outline.Read(name, string(content))
	}
	return c.disk[name]
}

// readFolder returns the configuration files of a directory, saved or not.
func (c fileCache) readFolder(dir string) []*outline.File {
	var names []string
	entries, _ := os.ReadDir(dir) // a missing directory has only unsaved files
	for _, e := range entries {
		names = append(names, filepath.Join(dir, e.Name()))
	}
	for name := range c.open {
		if filepath.Dir(name) == dir {
			names = append(names, name)
		}
	}
	return c.readFiles(names)
}

// readFiles returns the configuration files among names, sorted and without duplicates.
func (c fileCache) readFiles(names []string) []*outline.File {
	slices.Sort(names)

	var files []*outline.File
	for _, name := range slices.Compact(names) {
		if filepath.Ext(name) != extension {
			continue
		}
		if f := c.readFile(name); f != nil {
			files = append(files, f)
		}
	}
	return files
}

// readImport returns the files that an import.file block names. Other imports have none, because
// they would need the network or a running component.
func (c fileCache) readImport(block *outline.Statement) []*outline.File {
	if block.Name.Text != "import.file" {
		return nil
	}

	dir := filepath.Dir(block.File.Name)
	value, _ := evaluate(block.Find("filename").Value(), graph.Vars{"module_path": dir})
	name, _ := value.(string)
	if name == "" {
		return nil
	}

	// divvy starts a relative path at its working directory, which is often that of the file.
	path, _ := filepath.Abs(name)
	if _, err := os.Stat(path); err != nil && !filepath.IsAbs(name) {
		path = filepath.Join(dir, name)
	}

	if f := c.readImported(path); f != nil {
		return []*outline.File{f}
	}

	files := c.readFolder(path)
	for i, f := range files {
		files[i] = c.readImported(f.Name)
	}
	return files
}

// evaluate returns the value of an expression.
func evaluate(expression string, vars graph.Vars) (any, bool) {
	expr, err := parser.ParseExpression(expression)
	if err != nil {
		return nil, false
	}

	value, ds := graph.Value(expr, vars)
	return value, len(ds) == 0
}

// readTree returns the configuration files below a directory. It skips hidden directories.
func (c fileCache) readTree(root string) []*outline.File {
	var names []string
	_ = filepath.WalkDir(root, func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil: // the other directories may still be readable
		case !e.IsDir():
			names = append(names, name)
		case name != root && strings.HasPrefix(e.Name(), "."):
			return filepath.SkipDir
		}
		return nil
	})
	return c.readFiles(names)
}
