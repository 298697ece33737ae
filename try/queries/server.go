package queries

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Document is a dashboard, or a list of rules, library panels or data sources, from a server.
type Document struct {
	Path    string // by which a user finds it
	Content []byte // JSON, as in a file

	Place string // describes the content
	Err   error  // the reason why the content is missing
}

// A FetchFunc passes the documents of the server that an argument names to add, one at a time, and
// the data sources first. It returns a name for the server that has no credentials.
type FetchFunc func(argument string, add func(Document)) (name string, err error)

// readServer returns a File for each document of a server.
func readServer(fetch FetchFunc, argument string) (files []*File, err error) {
	plugins := map[string]string{}
	name, err := fetch(argument, func(d Document) {
		f := newFile(d.Path)
		f.isFetched = true
		f.plugins = plugins
		files = append(files, f)

		if d.Err != nil {
			f.addMissing(d.Place, "is not read: "+d.Err.Error())
			return
		}
		f.addText(string(d.Content), part{})
	})
	if err != nil {
		return nil, err
	}

	// With a wrong tenant or too few permissions, the lists are empty.
	if !slices.ContainsFunc(files, (*File).mayHaveQueries) {
		return nil, fmt.Errorf("%s has no PromQL query; check the tenant and the permissions, or leave it out", name)
	}

	for _, f := range files {
		f.Source = name
	}
	return files, nil
}

// serverSyntax matches an argument with a port, options, parameters or a user.
var serverSyntax = regexp.MustCompile(`:\d|[,?@=]`)

// newSchemeError describes an argument that is not a path, and may be a URL without its scheme. It omits
// the parts that may be credentials.
func newSchemeError(argument string, cause error) error {
	name := argument
	if end := strings.IndexAny(argument, ",?="); end >= 0 {
		name = argument[:end+1] + "..."
	}
	if strings.Contains(argument, "@") {
		name = "the path with @"
	}
	return fmt.Errorf("%s: %w; if it is a server, begin it with http:// or https://", name, cause)
}
