package positions

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
)

// AlloyName is the name of Alloy's file in the directory of a component.
const AlloyName = "positions.yml"

// An AlloyEntry is one position of another collector. Alloy has one for each set of labels that a
// log had; Promtail and Grafana Agent have no labels:
//
//	positions:                                positions:
//	  ? path: /var/log/a.log                    /var/log/a.log: "5120"
//	    labels: '{app="x"}'
//	  : "5120"
//
// The path of a log that is not a file starts with "cursor-".
type AlloyEntry struct{ Path, Labels, Value string }

// An alloyKey is either a path or a path with labels.
type alloyKey struct{ Path, Labels string }

// UnmarshalYAML implements yaml.Unmarshaler.
func (k *alloyKey) UnmarshalYAML(unmarshal func(any) error) error {
	k.Labels = "{}"
	if unmarshal(&k.Path) == nil {
		return nil
	}

	type plain alloyKey
	return unmarshal((*plain)(k))
}

type alloyFile struct{ Positions map[alloyKey]string }

// ReadAlloy returns the entries of a file, in no order. A missing file gives fs.ErrNotExist. A damaged
// one gives an error, and the entries that are intact.
func ReadAlloy(disk vfs.FS, name string) ([]AlloyEntry, error) {
	text, err := atomicfile.Read(disk, name)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = atomicfile.Read(disk, telemetry.ToAlloyPath(name))
	}
	if err != nil {
		return nil, err
	}

	var file alloyFile
	if err = yaml.Unmarshal(text, &file); err != nil {
		file = decodeIntactEntries(text)
	}

	var entries []AlloyEntry
	for key, value := range file.Positions {
		entries = append(entries, AlloyEntry{key.Path, key.Labels, value})
	}
	return entries, err
}

// alloyEntryText matches an entry in either format. Its value must be quoted, which shows that it is complete.
var alloyEntryText = regexp.MustCompile(`(?m)^  (\? .*\n(    .*\n)*  |[^ ?:].*): ["'].*["']$`)

// decodeIntactEntries decodes each entry of a damaged file on its own.
func decodeIntactEntries(text []byte) alloyFile {
	file := alloyFile{Positions: map[alloyKey]string{}}
	for _, entry := range alloyEntryText.FindAll(text, -1) {
		var intact map[alloyKey]string
		if yaml.Unmarshal(entry, &intact) == nil {
			maps.Copy(file.Positions, intact)
		}
	}
	return file
}

// WriteAlloy writes entries in Alloy's format.
func WriteAlloy(disk vfs.FS, name string, entries []AlloyEntry) error {
	file := alloyFile{Positions: map[alloyKey]string{}}
	for _, e := range entries {
		file.Positions[alloyKey{e.Path, e.Labels}] = e.Value
	}

	text, err := yaml.Marshal(file)
	if err != nil {
		return err
	}
	return atomicfile.Write(disk, name, text)
}

// ImportAlloy calls parse for each entry of Alloy's file in dir, if there is one.
func ImportAlloy(disk vfs.FS, dir string, parse func(path, value string) error) error {
	return Import(disk, path.Join(dir, AlloyName), parse)
}

// Import is like ImportAlloy for a file with any name. Its error names the remedy.
func Import(disk vfs.FS, name string, parse func(path, value string) error) error {
	entries, err := ReadAlloy(disk, name)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = parse(entries[i].Path, entries[i].Value)
	}

	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("import positions: %w: repair %s, or remove it to read the logs again", err, name)
}

// importedName is the file with the checksum that Alloy's positions had at divvy's last start.
const importedName = "imported.v1"

// RemoveOutdated removes divvy's file of positions if Alloy has run since it was last opened, so that Alloy's
// are imported again. The content decides, because a copy of the directory has other modification times.
// After an error divvy's positions stay, which at worst repeats lines.
func RemoveOutdated(disk vfs.FS, name string) {
	entries, err := ReadAlloy(disk, path.Join(path.Dir(name), AlloyName))
	if err != nil || len(entries) == 0 {
		return
	}

	var sum uint64 // the entries have no order
	for _, e := range entries {
		sum += xxhash.Sum64String(e.Path + "\n" + e.Labels + "\n" + e.Value)
	}
	current := strconv.AppendUint(nil, sum, 16)

	marker := path.Join(path.Dir(name), importedName)
	previous, err := atomicfile.Read(disk, marker)
	if bytes.Equal(previous, current) {
		return
	}

	// The marker comes first, or a full disk would remove the positions at every start.
	if atomicfile.Write(disk, marker, current) == nil && err == nil {
		_ = disk.Remove(name)
		_ = disk.Remove(path.Join(path.Dir(name), startName))
	}
}
