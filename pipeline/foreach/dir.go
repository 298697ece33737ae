package foreach

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// A Dir is the directory of a foreach block. The empty Dir stores nothing.
//
//	items.v1                the Owners, as a JSON list
//	foreach_HASH_1/         the data of an item
//	foreach_0_2             a link from an item's OldName, which 0.5.0 and 0.6.0 create; Save removes it
//	foreach_0_7.unassigned/ data of an old version for a position that had no item at the migration
type Dir string

const ownersFile = "items.v1"

// positionalName matches the OldName of an object without an id.
var positionalName = regexp.MustCompile(`^foreach_0_\d+$`)

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// LoadOwners returns the owners that Save has stored.
func (d Dir) LoadOwners() (owners []Owner, err error) {
	if d == "" {
		return nil, nil
	}

	content, err := os.ReadFile(d.path(ownersFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	if err := json.Unmarshal(content, &owners); err != nil {
		return nil, fmt.Errorf("parse %s: %w", d.path(ownersFile), err)
	}
	return owners, nil
}

// ListUnmigrated returns the directories that an old version has named by position.
func (d Dir) ListUnmigrated(owners []Owner) (names []string) {
	entries, _ := os.ReadDir(string(d)) // it does not exist at the first start
	for _, e := range entries {
		if e.IsDir() && positionalName.MatchString(e.Name()) && !isOwned(e.Name(), owners) {
			names = append(names, e.Name())
		}
	}
	return names
}

func isOwned(name string, owners []Owner) bool {
	return slices.ContainsFunc(owners, func(o Owner) bool { return o.Name == name })
}

// Prepare makes the directory of a new item ready for its components. It moves the data there that an
// old version has stored for the item's position.
func (d Dir) Prepare(item Item, owners []Owner) error {
	if d == "" {
		return nil
	}

	if d.hasType(item.Name, fs.ModeSymlink) { // it leads to the data of another item
		if err := os.Remove(d.path(item.Name)); err != nil {
			return err
		}
	}

	hasOldData := d.hasType(item.OldName, fs.ModeDir) && !isOwned(item.OldName, owners)
	if !hasOldData || d.hasType(item.Name, fs.ModeDir) {
		return nil
	}
	return os.Rename(d.path(item.OldName), d.path(item.Name))
}

func (d Dir) hasType(name string, mode fs.FileMode) bool {
	info, err := os.Lstat(d.path(name))
	return err == nil && info.Mode().Type() == mode
}

// Save records the running items, after the components of removed ones have stopped. It returns the
// owners, also after an error. A removed item keeps its name as long as it has data.
func (d Dir) Save(list []Item, previous []Owner) (owners []Owner, err error) {
	isRunning := map[string]bool{}
	for _, item := range list {
		owners = append(owners, item.Owner)
		isRunning[item.Name] = true
	}
	if d == "" {
		return owners, nil
	}

	for _, o := range previous {
		if !isRunning[o.Name] && !d.tryRemoveUnused(o.Name) {
			owners = append(owners, o)
		}
	}

	// An empty collection is often a discovery that has no result yet, so it ends no migration.
	if len(list) == 0 {
		return owners, nil
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return owners, err
	}

	var errs []error
	if !slices.Equal(owners, previous) {
		content, _ := json.Marshal(owners) // strings cannot fail
		errs = append(errs, atomicfile.Write(vfs.OS(), d.path(ownersFile), content))
	}
	return owners, errors.Join(append(errs, d.retireUnassigned(owners), d.removeLinks())...)
}

// ListHolders returns the owners that have data. Only they need to keep their names. The other names depend on
// the collection alone, so that nodes with different histories agree on them.
func (d Dir) ListHolders(owners []Owner) []Owner {
	isInMemory := d == ""
	return slices.DeleteFunc(slices.Clone(owners), func(o Owner) bool { return !isInMemory && !d.hasData(o.Name) })
}

// tryRemoveUnused removes the directory of an item unless it has data.
func (d Dir) tryRemoveUnused(name string) bool {
	return !d.hasData(name) && os.RemoveAll(d.path(name)) == nil
}

// hasData reports whether a component has a file in the directory of an item.
func (d Dir) hasData(name string) bool {
	hasData := false
	_ = filepath.WalkDir(d.path(name), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			hasData = !errors.Is(err, fs.ErrNotExist)
		} else {
			hasData = e.Type().IsRegular() && e.Name() != ownersFile
		}

		if hasData {
			return fs.SkipAll
		}
		return nil
	})
	return hasData
}

// retireUnassigned renames the old directories that no item has received, so that an item that is
// appended later does not get the data of one that was removed.
func (d Dir) retireUnassigned(owners []Owner) error {
	var errs []error
	for _, name := range d.ListUnmigrated(owners) {
		errs = append(errs, os.Rename(d.path(name), d.path(name+".unassigned")))
	}
	return errors.Join(errs...)
}

// removeLinks removes the links of old names. They would lead to the wrong data once items move.
func (d Dir) removeLinks() error {
	entries, err := os.ReadDir(string(d))
	errs := []error{err}
	for _, e := range entries {
		if e.Type() == fs.ModeSymlink {
			errs = append(errs, os.Remove(d.path(e.Name())))
		}
	}
	return errors.Join(errs...)
}
