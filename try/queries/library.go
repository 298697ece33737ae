package queries

import (
	"cmp"
	"fmt"
	"slices"
)

// A libraryModel is the definition of a library panel.
type libraryModel struct {
	uid     string
	content object
	part    part
}

// A libraryUse is the place of a library panel in a dashboard.
type libraryUse struct {
	uid  string
	path string // of the dashboard
	at   position
}

func (u libraryUse) hasContextOf(other libraryUse) bool {
	return u.at.dashboard.key == other.at.dashboard.key && u.at.timeRange == other.at.timeRange
}

// visitLibraryPanel records an object, the value of key, if it defines or uses a library panel. It
// returns the definition that encloses the object's fields, or nil.
func (w *walker) visitLibraryPanel(o object, key string, at position) *libraryModel {
	if at.isLinked || at.library != nil { // a model may refer to itself
		return at.library
	}

	f := w.file
	if uid := w.findDefinedUID(o, key); uid != "" {
		m := &libraryModel{uid, o, w.part}
		f.libraryModels = append(f.libraryModels, m)
		f.definitions = append(f.definitions, contentID{kind: libraryPanel, name: uid})
		w.isUnderstood = w.isUnderstood || lookup[any](o, "model", "targets") != nil
		return m
	}

	uid := lookup[string](o, "libraryPanel", "uid")
	if uid == "" {
		return nil
	}

	w.isUnderstood = true
	f.libraryUses = append(f.libraryUses, libraryUse{uid, f.Path, at})
	if len(lookup[[]any](o, "targets")) == 0 {
		name := cmp.Or(lookup[string](o, "libraryPanel", "name"), uid)
		f.addDependency(contentID{kind: libraryPanel, name: uid}, fmt.Sprintf("library panel %q", name))
	}
	return nil
}

// findDefinedUID returns the UID of the library panel that an object defines, or "".
func (w *walker) findDefinedUID(o object, key string) string {
	if key == "" && w.part.libraryUID != "" {
		return w.part.libraryUID
	}

	// The Grafana operator may have the UID within the model.
	hasModel := o["model"] != nil || o["targets"] != nil
	if !hasModel || o["libraryPanel"] != nil {
		return ""
	}
	return lookup[string](o, "uid")
}

// linkLibraryPanels replaces the queries of each used library panel with a copy for each dashboard.
// Dashboards with the same context share a copy, so that its findings are not repeated.
func linkLibraryPanels(files []*File) {
	uses := map[string][]libraryUse{}
	for _, f := range files {
		for _, u := range f.libraryUses {
			if !slices.ContainsFunc(uses[u.uid], u.hasContextOf) {
				uses[u.uid] = append(uses[u.uid], u)
			}
		}
	}

	for _, f := range files {
		f.removeUsedModels(uses)
		for _, m := range f.libraryModels {
			for _, u := range uses[m.uid] {
				f.addLinkedModel(m, u)
			}
		}
	}
}

// removeUsedModels removes the queries that were read without the context of their dashboards.
func (f *File) removeUsedModels(uses map[string][]libraryUse) {
	isRemoved := map[*query]bool{}
	for key, q := range f.seen {
		if key.library != nil && uses[key.library.uid] != nil {
			isRemoved[q] = true
			delete(f.seen, key)
		}
	}

	f.queries = slices.DeleteFunc(f.queries, func(q *query) bool { return isRemoved[q] })
	f.Queries -= len(isRemoved)
}

func (f *File) addLinkedModel(m *libraryModel, u libraryUse) {
	at := position{
		dashboard: u.at.dashboard,
		isLinked:  true,
		entry:     joinPlaces(m.part.entry, "used in "+joinPlaces(u.path, u.at.entry)),
		timeRange: u.at.timeRange,
	}
	at.dashboard.plugins = f.plugins

	w := walker{file: f, part: m.part}
	w.walk(m.content, "", at)
}
