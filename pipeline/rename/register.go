// Package rename remembers the components that have stored data, so that a renamed one can get its
// directory, also after a restart.
//
// Invariant: a directory moves as a whole, and never replaces a file.
package rename

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/account"
)

// registerFile is in the storage path. It is a JSON object with an entry for each ID.
const registerFile = "components.v1"

// maxAbsence is how long a component that has vanished can get a successor. One change may take several
// loads, as when files are replaced in turn, or a remote configuration follows the local one.
const maxAbsence = time.Minute

// An entry describes a component of the latest configuration, or one that has just vanished.
type entry struct {
	Profile
	VanishedAt time.Time `json:"vanished_at,omitzero"`
}

func (e entry) isExpired(now time.Time) bool {
	return !e.VanishedAt.IsZero() && now.Sub(e.VanishedAt) > maxAbsence
}

// A Register lists the components that have a directory below a storage path. Only calls of Move may be
// concurrent.
type Register struct {
	root       string // empty: nothing is stored
	listOnDisk func() []string
	entries    map[string]entry // by ID; nil until they are loaded
	saved      []byte
}

// NewRegister returns the Register of a storage path. listOnDisk returns the IDs of its directories, which replace
// a file that is damaged, or that 0.6.0 has not written.
func NewRegister(root string, listOnDisk func() []string) *Register {
	return &Register{root: root, listOnDisk: listOnDisk}
}

func (r *Register) loadEntries() map[string]entry {
	if r.entries != nil || r.root == "" {
		return r.entries
	}

	r.saved, _ = os.ReadFile(r.Dir(registerFile)) // the content is then invalid
	if json.Unmarshal(r.saved, &r.entries) != nil || r.entries == nil {
		r.saved = []byte("{}")
		r.entries = map[string]entry{}
		for _, id := range r.listOnDisk() {
			r.entries[id] = entry{}
		}
	}
	return r.entries
}

// Dir returns the directory of a component.
func (r *Register) Dir(id string) string { return filepath.Join(r.root, filepath.FromSlash(id)) }

// HasFiles reports whether a component has stored anything, or may have.
func (r *Register) HasFiles(id string) bool {
	files, err := os.ReadDir(r.Dir(id))
	return len(files) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist))
}

// IsNew reports whether a component was not in the previous configuration, and has no files.
func (r *Register) IsNew(id string) bool {
	e, isKnown := r.loadEntries()[id]
	hasRun := isKnown && e.VanishedAt.IsZero()
	return r.root != "" && !hasRun && !r.HasFiles(id)
}

// ListCandidates returns the IDs of the previous configuration, and those that have just vanished.
func (r *Register) ListCandidates() []string {
	ids := slices.Collect(maps.Keys(r.loadEntries()))
	return slices.DeleteFunc(ids, func(id string) bool { return r.entries[id].isExpired(time.Now()) })
}

// FindProfile returns the Profile that a component had. It is zero for the directories of 0.6.0.
func (r *Register) FindProfile(id string) Profile { return r.loadEntries()[id].Profile }

// Rate returns how well a component with the Profile p matches a candidate: see succession.Pair. The two IDs are
// equal for a component that has changed under its name.
func (r *Register) Rate(from, to string, p Profile, m account.Match) int {
	// A component keeps its data through any change, unless there is positive evidence for another.
	keepsName := from == to
	if keepsName {
		m = max(m, account.Unknown)
	}
	if m < account.Unknown {
		return 0
	}

	// Each criterion only decides the ties of those before it.
	rating := int(m)
	addCriterion := func(isMet bool) {
		rating *= 2
		if isMet {
			rating++
		}
	}

	old := r.entries[from].Profile
	addCriterion(keepsName)
	rating = rating*101 + old.computeOverlap(p)
	addCriterion(old.Whole == p.Whole)
	addCriterion(path.Base(from) == path.Base(to))
	addCriterion(path.Dir(from) == path.Dir(to))
	return rating
}

// SetAside frees the directory of a component that has stopped, because its ID now names another one. It returns
// the ID that has the files from now on, and that counts as vanished.
func (r *Register) SetAside(id string) (string, error) {
	free := id + "_former"
	for n := 2; r.HasFiles(free); n++ {
		free = fmt.Sprintf("%s_former%d", id, n)
	}

	// After a crash, each directory must have the entry that describes its files. The entries are less important
	// than the move, and Save reports a failing disk.
	p := r.FindProfile(id)
	r.entries[free] = entry{Profile: p}
	_ = r.write()
	if err := r.Move(id, free); err != nil {
		return "", err
	}

	delete(r.entries, id)
	_ = r.write()
	return free, nil
}

// Move gives the directory of a component that has stopped to its successor, which has not started.
func (r *Register) Move(from, to string) error {
	if !r.HasFiles(from) {
		return nil
	}

	disk := vfs.OS()
	if err := disk.MkdirAll(r.Dir(path.Dir(to))); err != nil {
		return err
	}
	_ = disk.Remove(r.Dir(to)) // it exists only if the build has created it
	if err := disk.Rename(r.Dir(from), r.Dir(to)); err != nil {
		return err
	}
	return errors.Join(disk.SyncDir(r.Dir(path.Dir(to))), disk.SyncDir(r.Dir(path.Dir(from))))
}

// Save records the running components. Unless isComplete is set, others may follow, so none counts as vanished.
func (r *Register) Save(running map[string]Profile, isComplete bool, now time.Time) error {
	if r.root == "" {
		return nil
	}

	for id, e := range r.loadEntries() {
		switch _, isRunning := running[id]; {
		case isRunning:
		case e.isExpired(now), !r.HasFiles(id):
			delete(r.entries, id)
		case isComplete && e.VanishedAt.IsZero():
			r.entries[id] = entry{e.Profile, now}
		}
	}
	for id, p := range running {
		r.entries[id] = entry{Profile: p}
	}
	return r.write()
}

func (r *Register) write() error {
	content, _ := json.Marshal(r.entries) // numbers and times cannot fail
	if bytes.Equal(content, r.saved) {
		return nil
	}
	if err := atomicfile.Write(vfs.OS(), r.Dir(registerFile), content); err != nil {
		return err
	}
	r.saved = content
	return nil
}
