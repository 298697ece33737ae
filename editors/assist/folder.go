package assist

import (
	"path/filepath"

	"github.com/divvy-collector/divvy/editors/outline"
)

// A folder holds the files that may form one configuration.
type folder struct {
	files []*outline.File

	isOne bool // the files are one configuration
}

// loadFolder returns the folder of a file, and creates the top-level module of each of its files.
func (r *resolver) loadFolder(f *outline.File) *folder {
	hasSiblings := filepath.IsAbs(f.Name) && filepath.Ext(f.Name) == extension
	key := f.Name
	if hasSiblings {
		key = filepath.Dir(f.Name)
	}
	if r.folders[key] != nil {
		return r.folders[key]
	}

	d := &folder{files: []*outline.File{f}}
	if hasSiblings {
		d.files = r.files.readFolder(key)
	}
	r.folders[key] = d

	for _, file := range d.files {
		r.modules[file.Root] = newModule(fileModule, file.Root)
	}
	if len(d.files) > 1 {
		r.joinFiles(d)
	}
	return d
}

// joinFiles lets the files of d see each other's names, unless they are separate configurations.
// Unrelated files without a conflict see them too, so that the first reference can be completed.
//
// A name that is defined twice is an error in one configuration, and so is a reference to another
// file in separate ones. The more frequent of the two is taken to be intended.
func (r *resolver) joinFiles(d *folder) {
	setParents := func(parent *module) {
		for _, f := range d.files {
			r.modules[f.Root].parent = parent
		}
	}

	merged := mergeFiles(d.files)
	setParents(merged)
	shared, linked := r.findLinks(d.files, merged)

	conflicts := merged.duplicates
	for _, f := range d.files {
		conflicts -= r.modules[f.Root].duplicates
	}

	isMostlyLinked := 2*linked > len(d.files)
	if shared < conflicts && !isMostlyLinked {
		setParents(nil)
		return
	}
	d.isOne = shared > 0
}

// findLinks returns the number of blocks that are used in another file than their own, and the
// number of files that such uses link without a conflict. A reference with a wrong label counts for
// the last block of its type.
func (r *resolver) findLinks(files []*outline.File, merged *module) (shared, linked int) {
	byType := map[string]*outline.Statement{}
	for _, b := range merged.blocks {
		byType[b.Name.Text] = b
	}

	isShared := map[*outline.Statement]bool{}
	isLinked := map[*outline.File]bool{}
	for _, f := range files {
		providers := map[*outline.File]bool{}
		for _, used := range r.listUsedBlocks(f, byType) {
			if used != nil && used.File != f {
				isShared[used] = true
				providers[used.File] = true
			}
		}

		for provider := range providers {
			if !r.modules[f.Root].conflictsWith(r.modules[provider.Root]) {
				isLinked[f] = true
				isLinked[provider] = true
			}
		}
	}
	return len(isShared), len(isLinked)
}

func (m *module) conflictsWith(other *module) bool {
	for id := range m.byID {
		if other.byID[id] != nil {
			return true
		}
	}
	return false
}

// listUsedBlocks returns the blocks that the types and references in f name, and nil for other names.
func (r *resolver) listUsedBlocks(f *outline.File, byType map[string]*outline.Statement) []*outline.Statement {
	var blocks []*outline.Statement
	for s := range f.Root.Descendants() {
		blocks = append(blocks, r.findDefinition(s))

		for _, reference := range s.References {
			used, _ := r.findModule(s).findBlock(reference)
			if words := len(reference.Words); used == nil && words > 2 {
				used = byType[reference.Prefix(words-2)]
			}
			blocks = append(blocks, used)
		}
	}
	return blocks
}

// listConfiguration returns the files of the configuration that f belongs to.
func (r *resolver) listConfiguration(f *outline.File) []*outline.File {
	if d := r.loadFolder(f); d.isOne {
		return d.files
	}
	return []*outline.File{f}
}
