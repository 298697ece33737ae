package assist

import (
	"errors"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline"
)

// A Diagnostic is an error or a warning of divvy validate.
type Diagnostic struct {
	Location
	Message   string
	IsWarning bool
}

// Diagnose returns the diagnostics of the configurations that the open files belong to, by the name
// of their file. That may be a file which is not open.
func (w Workspace) Diagnose() map[string][]Diagnostic {
	r := w.newResolver()
	byFile := map[string][]Diagnostic{}
	isChecked := map[*outline.File]bool{}

	for _, name := range w.ListOpen() {
		files := r.listConfiguration(w.open[name])
		if isChecked[files[0]] {
			continue
		}
		isChecked[files[0]] = true

		// The errors of a module are found in each file that imports it.
		for _, d := range r.diagnose(files) {
			if !slices.Contains(byFile[d.File.Name], d) {
				byFile[d.File.Name] = append(byFile[d.File.Name], d)
			}
		}
	}
	return byFile
}

// diagnose returns the diagnostics of one configuration.
func (r *resolver) diagnose(files []*outline.File) []Diagnostic {
	cfg := r.lang.config
	cfg.Path = filepath.Dir(files[0].Name)
	cfg.Overlay = func(name string, content []byte) []byte {
		if f := r.files.readImported(name); f != nil {
			return []byte(f.Text)
		}
		return content
	}

	sources := map[string][]byte{}
	for _, f := range files {
		sources[f.Name] = []byte(f.Text)
	}

	problems := check(cfg, sources)
	hideValues(problems, cfg, sources)

	list := make([]Diagnostic, len(problems.Diagnostics))
	for i, d := range problems.Diagnostics {
		list[i] = r.locateDiagnostic(d, files)
	}
	return list
}

// check returns the errors of a configuration, or else its warnings.
func check(cfg pipeline.Config, sources map[string][]byte) *pipeline.Problems {
	problems, err := pipeline.Check(cfg, sources)
	if problems != nil || errors.As(err, &problems) {
		return problems
	}
	return &pipeline.Problems{}
}

// locateDiagnostic converts a diagnostic of a configuration that consists of files.
func (r *resolver) locateDiagnostic(d diag.Diagnostic, files []*outline.File) Diagnostic {
	converted := Diagnostic{Message: d.Message, IsWarning: d.Severity == diag.SeverityLevelWarn}

	name := d.StartPos.Filename
	var f *outline.File
	if i := slices.IndexFunc(files, func(f *outline.File) bool { return f.Name == name }); i >= 0 {
		f = files[i]
	} else {
		f = r.files.readImported(name)
	}

	switch {
	case f == nil:
		converted.Location = findImport(files, name)
		converted.Message = d.Error()
		return converted
	case r.files.open[f.Name] == nil && filepath.Ext(f.Name) != extension: // it may hold a password
		converted.Message = "this imported file is not a valid module; divvy validate shows why"
	}

	start := min(d.StartPos.Offset, len(f.Text))
	last := min(max(start, d.EndPos.Offset), len(f.Text))

	// The parser's end is inclusive, and may be any byte of the last character.
	end := min(last+1, len(f.Text))
	for end < len(f.Text) && !utf8.RuneStart(f.Text[end]) {
		end++
	}

	converted.Location = Location{f, outline.Span{Start: start, End: end}}
	return converted
}

// findImport returns the header of the top-level block with that ID, which is the name of a module
// without a file, or else the start of the configuration.
func findImport(files []*outline.File, id string) Location {
	for _, f := range files {
		for _, s := range f.Root.Body {
			if s.ID() == id {
				return Location{f, s.Header()}
			}
		}
	}
	return Location{File: files[0]}
}
