package cleanup

import (
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Kind describes the files of a component type.
type Kind struct {
	Data    string // the type of its items: a constant of package live
	Traits  component.Traits
	IsCache bool // all its files can be fetched again

	isLoop bool // a foreach block or one of its items
}

// A leftover is the files of an owner that is not in the configuration.
type leftover struct {
	owner
	kind  Kind
	paths []string // relative to the storage path
}

const (
	loopName   = "foreach"
	itemPrefix = "foreach_"
)

// moduleName matches the directories that can contain those of components.
var moduleName = regexp.MustCompile(`^([\pL\pN_]+(\.[\pL\pN_]+)+|foreach(_.*)?|remotecfg)$`)

// queuedType matches the types with queues that another build may have left, although this one lacks them.
var queuedType = regexp.MustCompile(`^(otelcol\.exporter\.\w+|otelcol\.processor\.tail_sampling|pyroscope\.write)$`)

// ListComponents returns the IDs of the components of the given types that have a directory below dir.
func ListComponents(dir string, kinds []component.Kind) (ids []string) {
	s := New(Config{Dir: dir, Kinds: map[string]Kind{}})
	for _, k := range kinds {
		s.cfg.Kinds[k.Name] = Kind{}
	}

	for _, l := range s.findLeftovers("", nil) {
		if !l.kind.isLoop {
			ids = append(ids, l.id)
		}
	}
	return ids
}

// findLeftovers returns the leftovers in the directory of a module, which is "" for the root.
func (s *Sweeper) findLeftovers(module string, claims Claims) (list []leftover) {
	entries, _ := os.ReadDir(path.Join(s.cfg.Dir, module)) // the queues report a failing disk

	isLock := func(e os.DirEntry) bool { return e.Name() == "lock" }
	if module != "" && slices.ContainsFunc(entries, isLock) {
		return nil // the storage path of another process, or a copy of one
	}

	for _, entry := range entries {
		name := entry.Name()
		id := path.Join(module, name)
		typeName := strings.TrimSuffix(name, path.Ext(name))
		kind, isKnown := s.cfg.Kinds[typeName]
		isComponent := isKnown || queuedType.MatchString(typeName)

		switch use := claims[id].use; {
		case !entry.IsDir(), use == Whole:
		case use == Writer:
			list = append(list, s.findRemovedEndpoints(id, kind, claims)...)
		case use == Module:
			list = append(list, s.findLeftovers(id, claims)...)
		case isComponent:
			list = append(list, leftover{owner{id: id}, kind, []string{id}})
		case moduleName.MatchString(name):
			inner := s.findLeftovers(id, claims)
			list = append(list, inner...)

			// The names of the items are needed as long as a component has files.
			isLoop := typeName == loopName || strings.HasPrefix(name, itemPrefix)
			hasComponents := slices.ContainsFunc(inner, func(l leftover) bool { return !l.kind.isLoop })
			if isLoop && !hasComponents {
				list = append(list, leftover{owner{id: id}, Kind{isLoop: true}, []string{id}})
			}
		}
	}
	return list
}

// findRemovedEndpoints returns the leftovers in the directory of a running writer.
func (s *Sweeper) findRemovedEndpoints(id string, kind Kind, claims Claims) (list []leftover) {
	stored := writer.ListStored(path.Join(s.cfg.Dir, id))
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		l := leftover{owner: owner{id, key}, kind: kind}
		if claims.covers(l.owner) {
			continue
		}

		for _, name := range stored[key] {
			l.paths = append(l.paths, path.Join(id, name))
		}
		list = append(list, l)
	}
	return list
}

// describe returns the status of a leftover that has undelivered data.
func (l leftover) describe(c content, since time.Time) status.AbandonedQueue {
	return status.AbandonedQueue{
		Component: l.id,
		Endpoint:  l.endpoint,
		Paths:     c.dataPaths,
		Remedy:    l.suggestRemedy(),
		Unit:      l.findUnit(),
		Items:     c.items,
		Bytes:     c.bytes,
		Oldest:    c.oldest,
		Since:     since,
	}
}

// unassignedItem matches an ID in a directory that the migration of a foreach gave to no item.
var unassignedItem = regexp.MustCompile(`/foreach_0_\d+\.unassigned/`)

func (l leftover) suggestRemedy() string {
	switch {
	case l.endpoint != "":
		return fmt.Sprintf("set name = %q in the endpoint that should send it", l.endpoint)
	case unassignedItem.MatchString(l.id):
		return "stop divvy and move the directory into that of the item that should send it"
	case strings.Contains(l.id, "/"+itemPrefix):
		return "restore the item of foreach and its component until the queue is empty"
	}
	return "restore the component under this name until the queue is empty"
}

func (l leftover) findUnit() string {
	switch l.kind.Data {
	case live.Metrics:
		return "samples"
	case live.Logs:
		return "lines"
	case live.Profiles:
		return "profiles"
	}
	return "items"
}

// isDerived reports whether a file of l is a cache, or state that is useless without its component.
func (l leftover) isDerived(file os.FileInfo) bool {
	name := strings.TrimSuffix(file.Name(), ".new") // a crash can leave the temporary file

	switch {
	case l.kind.IsCache:
		return true
	case l.kind.Traits.Has(component.StoresState):
		return name == "state" || name == "rules.v1"
	case l.kind.isLoop:
		isItemLink := file.Mode().Type() == os.ModeSymlink && strings.HasPrefix(name, itemPrefix)
		return isItemLink || name == "items.v1"
	}
	return false
}

// mayHaveQueues is false for the types whose files can have any name, such as that of a queue's cursor.
func (l leftover) mayHaveQueues() bool {
	return !l.kind.IsCache && !l.kind.Traits.Has(component.StoresPositions)
}
