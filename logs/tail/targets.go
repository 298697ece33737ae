package tail

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/telemetry"
)

const labelFile = "filename"

// A target is a selected path.
type target struct {
	path    string
	log     *log
	file    *file // the last file at path; may be nil or closed
	missing bool  // it did not exist at the last poll
	next    time.Time

	names    []string  // watched paths: its own, and last the destination of a link
	watched  bool      // it has notifications
	retry    time.Time // of the next attempt to watch it
	notified bool
}

// resetWatch makes the next check of p request its notifications again.
func (p *target) resetWatch() {
	p.watched = false
	p.retry = time.Time{}
}

// hasUnidentifiedFile reports whether p has opened the file with this inode, and has no position for it.
func (p *target) hasUnidentifiedFile(id inode) bool {
	return p.file != nil && p.file.id == id && p.file.isUnidentified()
}

// A targetSet has all targets, and the directories that are watched for them.
type targetSet struct {
	input  []telemetry.Target
	list   []*target // current names before rotated ones
	byPath map[string]*target
	dirs   map[string]*watchedDir
	byID   map[filematch.WatchedDir]*watchedDir
	lost   bool // notifications were lost
}

type watchedDir struct {
	id      filematch.WatchedDir
	watched bool
	names   map[string][]*target
}

func newTargetSet() *targetSet {
	return &targetSet{
		byPath: map[string]*target{},
		dirs:   map[string]*watchedDir{},
		byID:   map[filematch.WatchedDir]*watchedDir{},
	}
}

func (s *targetSet) handleEvent(e filematch.Event) {
	d := s.byID[e.Dir]
	switch {
	case e.Kind == filematch.Lost:
		s.lost = true
	case d == nil:
	case e.Kind == filematch.Gone:
		d.watched = false
		delete(s.byID, e.Dir)
		for _, list := range d.names {
			for _, p := range list {
				p.notified = true
				p.resetWatch()
			}
		}
	default:
		for _, p := range d.names[string(e.Name)] {
			p.notified = true
		}
	}
}

// watch requests notifications for a target, and for the destination of its link.
func (s *targetSet) watch(p *target, watcher *filematch.Watcher, now time.Time) {
	if p.watched || now.Before(p.retry) {
		return
	}

	p.retry = now.Add(time.Minute)
	p.watched = s.watchName(p, p.path, watcher)
	if to := resolveLink(p.path); to != "" {
		p.watched = s.watchName(p, to, watcher) && p.watched
	}
}

func (s *targetSet) watchName(p *target, path string, watcher *filematch.Watcher) bool {
	name, base := filepath.Split(path)
	d := s.dirs[name]
	if d == nil {
		d = &watchedDir{names: map[string][]*target{}}
		s.dirs[name] = d
	}

	if !slices.Contains(p.names, path) {
		p.names = append(p.names, path)
		d.names[base] = append(d.names[base], p)
	}

	if !d.watched {
		if id, err := watcher.Add(name, true); err == nil {
			d.id = id
			d.watched = true
			s.byID[id] = d
		}
	}
	return d.watched
}

// remove removes a target, and the directories that have no other.
func (s *targetSet) remove(p *target, watcher *filematch.Watcher) {
	delete(s.byPath, p.path)
	for _, path := range p.names {
		name, base := filepath.Split(path)
		d := s.dirs[name]
		removeFrom(d.names, base, p)
		if len(d.names) > 0 {
			continue
		}

		delete(s.dirs, name)
		if d.watched {
			delete(s.byID, d.id)
			watcher.Remove(d.id)
		}
	}
}

// A selection is a path with the settings of all targets that name it.
type selection struct {
	path        string
	isRotated   bool               // judging by its name
	labels      []telemetry.Labels // each set once
	alloyLabels string             // the first set, as Alloy writes it into its positions
	exclusions  []string
}

// mergeTargets returns each path once, current names before rotated ones.
func mergeTargets(targets []telemetry.Target) (list []selection) {
	indexes := map[string]int{}
	for _, target := range targets {
		path := target.Get(filematch.Path)
		if path == "" {
			continue
		}
		if abs, err := filepath.Abs(path); err == nil {
			path = abs
		}

		sent, alloyLabels := buildLabels(target, path)
		if _, known := indexes[path]; !known {
			indexes[path] = len(list)
			list = append(list, selection{path: path, isRotated: trimRotation(path) != path, alloyLabels: alloyLabels})
		}

		s := &list[indexes[path]]
		if !slices.ContainsFunc(s.labels, func(l telemetry.Labels) bool { return labels.Equal(l, sent) }) {
			s.labels = append(s.labels, sent)
		}
		if pattern := target.Get(filematch.Exclude); pattern != "" {
			s.exclusions = append(s.exclusions, pattern)
		}
	}

	slices.SortStableFunc(list, func(a, b selection) int {
		return cmp.Or(compareBool(a.isRotated, b.isRotated), cmp.Compare(a.path, b.path))
	})
	return list
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// buildLabels returns the labels of the lines from path, and their text without the file name.
func buildLabels(target telemetry.Target, path string) (sent telemetry.Labels, alloyLabels string) {
	b := labels.NewBuilder(target)
	target.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			b.Del(l.Name)
		}
	})

	alloyLabels = b.Labels().String()
	return b.Set(labelFile, telemetry.Text(path)).Labels(), alloyLabels
}

func (s *targetSet) resolvePath(l *log) string {
	if target := s.byPath[l.path]; target != nil && len(target.names) > 0 {
		return target.names[len(target.names)-1]
	}
	return l.path
}

// isSecondName reports whether the path of a log is a link to another selected path. Its readers
// and positions stay with it when their files are renamed.
func (s *targetSet) isSecondName(l *log) bool {
	destination := s.resolvePath(l)
	return destination != l.path && s.byPath[destination] != nil
}
