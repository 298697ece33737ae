package queries

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// A Set has the queries of some files.
type Set struct {
	Files []*File // in the order of reading

	whole     *Set // from which Narrow has taken the queries, or nil
	indexOnce sync.Once
	index     index
}

// A File is a file that was read, or a Document.
type File struct {
	Path     string   `json:"path"`
	Source   string   `json:"source"` // the path or server that the user named
	Queries  int      `json:"queries"`
	Problems []string `json:"problems"` // the parts that are not understood; the first is the worst
	Gap      Gap      `json:"-"`        // of the first problem

	queries  []*query
	mentions []*query // texts beside the known queries, which are no Problems
	unread   []*query
	seen     map[queryKey]*query

	dependencies  []dependency
	definitions   []contentID
	libraryModels []*libraryModel
	libraryUses   []libraryUse
	dataSources   []sourceDefinition
	isFetched     bool
	plugins       map[string]string // of the data sources of its server, by name and by UID

	spareBytes   int64 // to which compressed parts may still expand
	decodedBytes int   // see maxDecodedBytes
}

// A Gap is the severity of a problem.
type Gap int

// The gaps, in ascending order.
const (
	NoGap         Gap = iota
	NoQuery           // a part has no query, like a Deployment
	NotUnderstood     // the metrics that a text names are unknown
	Missing           // a text is not available, so all metrics are unknown
)

func newFile(path string) *File {
	return &File{Path: path, Problems: []string{}, seen: map[queryKey]*query{}}
}

// WithFile returns a Set that also has the queries of a text.
func (s *Set) WithFile(path string, content []byte) *Set {
	f := newFile(path)
	f.addContent(content, part{name: path})
	return &Set{Files: append(slices.Clip(s.Files), f)}
}

// Read reads files, and folders with all that is below them. It fails if a file cannot be read, or
// if a path contributes nothing. A file that is not understood has Problems.
func Read(paths ...string) (*Set, error) { return ReadWith(nil, paths...) }

// ReadWith is like Read, but passes the arguments that are URLs to fetch.
func ReadWith(fetch FetchFunc, arguments ...string) (*Set, error) {
	r := pathReader{counts: map[string]int{}}
	for _, argument := range arguments {
		if err := r.readArgument(fetch, argument); err != nil {
			return nil, fmt.Errorf("read queries: %w", err)
		}
	}

	// With data sources alone, every metric would seem unused.
	set := linkFiles(r.files)
	if len(r.files) > 0 && !slices.ContainsFunc(r.files, (*File).mayHaveQueries) {
		return nil, fmt.Errorf("read queries: %w", newEmptyPathError(r.files[0].Source, r.files))
	}
	return set, nil
}

func (f *File) mayHaveQueries() bool { return f.Queries > 0 || f.Gap == Missing }

// linkFiles resolves the references between files.
func linkFiles(files []*File) *Set {
	linkLibraryPanels(files)
	noteMissingDependencies(files)
	setSourceIntervals(files)
	return &Set{Files: files}
}

func newEmptyPathError(path string, files []*File) error {
	cause := ""
	missing := slices.IndexFunc(files, func(f *File) bool { return f.Gap == Missing })
	switch {
	case len(files) == 1 && files[0].Gap > NoQuery:
		cause = " (" + files[0].Problems[0] + ")"
	case missing >= 0:
		cause = " (" + files[missing].Path + ": " + files[missing].Problems[0] + ")"
	}

	return fmt.Errorf("%s has no PromQL query%s; "+
		"name Grafana dashboards, rule files, PrometheusRule objects or a query log", path, cause)
}

// A pathReader reads each file once, however many paths and links lead to it.
type pathReader struct {
	files  []*File
	counts map[string]int // the results of readPath, by the real path of a file or folder
}

func (r *pathReader) readArgument(fetch FetchFunc, argument string) error {
	if fetch != nil && strings.Contains(argument, "://") {
		files, err := readServer(fetch, argument)
		r.files = append(r.files, files...)
		return err
	}

	if _, err := os.Stat(argument); err != nil && serverSyntax.MatchString(argument) {
		return newSchemeError(argument, errors.Unwrap(err))
	}

	first := len(r.files)
	count, err := r.readPath(argument)
	if err != nil {
		return err
	}
	if count == 0 {
		return newEmptyPathError(argument, r.files[first:])
	}

	for _, f := range r.files[first:] {
		f.Source = argument
	}
	return nil
}

// readPath returns the number of queries, data sources and dependencies in a file or folder.
func (r *pathReader) readPath(path string) (count int, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}

	key := resolvePath(path)
	if count, ok := r.counts[key]; ok {
		return count, nil
	}
	r.counts[key] = 0 // ends a cycle of links

	if info.IsDir() {
		count, err = r.readFolder(path)
	} else {
		count, err = r.readFile(path)
	}
	r.counts[key] = count
	return count, err
}

// resolvePath returns the absolute path without links. A pipe has none, and keeps its path.
func resolvePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

func (r *pathReader) readFolder(folder string) (total int, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return 0, err
	}

	for _, entry := range entries {
		// The links of a mounted ConfigMap lead to all files in its folders ..data and ..TIME.
		if entry.Name() == ".git" || strings.HasPrefix(entry.Name(), "..") {
			continue
		}

		path := filepath.Join(folder, entry.Name())
		if entry.Type()&(fs.ModeNamedPipe|fs.ModeSocket|fs.ModeDevice) != 0 {
			r.files = append(r.files, &File{Path: path, Problems: []string{"not a regular file"}, Gap: NoQuery})
			continue
		}

		count, err := r.readPath(path)
		if err != nil {
			return 0, err
		}
		total += count
	}
	return total, nil
}

func (r *pathReader) readFile(path string) (count int, err error) {
	content, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer content.Close()

	f, err := decodeFile(path, content)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	r.files = append(r.files, f)
	return f.Queries + len(f.dataSources) + len(f.dependencies), nil
}

// A queryKey identifies a query in a file. Panels may have the same title, but different options.
type queryKey struct {
	place, text string
	options     queryOptions
	dashboard   string
	library     *libraryModel
	operand     *operand
}

// addQuery adds a query, unless the file has it at the same place already.
func (f *File) addQuery(text string, at position) {
	key := queryKey{at.describe(), text, at.queryOptions, at.dashboard.key, at.library, at.operand}
	if strings.TrimSpace(text) == "" || f.seen[key] != nil {
		return
	}

	q := parseQuery(text, at)

	// A few other plugins accept PromQL too, but only a metric's name shows that it is meant as such.
	if at.source == otherSource {
		q.uses = slices.DeleteFunc(q.uses, func(u use) bool { return u.allowsAnyName() })
		if len(q.uses) == 0 {
			return
		}
	}

	if at.operand != nil && q.tree != nil {
		at.operand.trees = append(at.operand.trees, q.tree)
	}

	f.seen[key] = q
	f.queries = append(f.queries, q)
	f.Queries++
	if q.unread != nil {
		f.addProblem(NotUnderstood, at.describe(), q.unread.reason)
	}
}

// addUnread adds text that may contain queries, but is not understood.
func (f *File) addUnread(text, place, problem string) {
	f.addUnreadText(NotUnderstood, newUnreadText(text, problem), position{place: place})
}

// addUnrelated adds text in which no query was found. It may have some in an unknown format.
func (f *File) addUnrelated(text, place string) {
	f.addUnreadText(NoQuery, newUnreadText(text, noQuery), position{place: place})
}

// addMissing adds queries whose text is not available.
func (f *File) addMissing(place, problem string) {
	f.addUnreadText(Missing, newMissingText(problem), position{place: place})
}

func (f *File) addUnreadText(gap Gap, t *unreadText, at position) {
	f.unread = append(f.unread, &query{entry: at.entry, place: at.place, unread: t})
	f.addProblem(gap, at.describe(), t.reason)
}

func (f *File) addProblem(gap Gap, place, problem string) {
	if place != "" {
		problem = place + ": " + problem
	}

	if gap > f.Gap {
		f.Gap = gap
		f.Problems = slices.Insert(f.Problems, 0, problem)
		return
	}
	f.Problems = append(f.Problems, problem)
}
