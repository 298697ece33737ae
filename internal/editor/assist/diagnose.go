package assist

import (
	"errors"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/internal/editor/outline"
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
	cfg.Overlay = map[string][]byte{}
	for name, f := range r.files.open {
		cfg.Overlay[name] = []byte(f.Text)
	}

	sources := map[string][]byte{}
	for _, f := range files {
		sources[f.Name] = []byte(f.Text)
	}

	problems := check(cfg, sources)
	hideEnvironment(problems, cfg, sources)

	list := make([]Diagnostic, len(problems.Diagnostics))
	for i, d := range problems.Diagnostics {
		list[i] = r.locateDiagnostic(d, problems.Sources, files)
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
func (r *resolver) locateDiagnostic(d diag.Diagnostic, sources map[string][]byte, files []*outline.File) Diagnostic {
	converted := Diagnostic{Message: d.Message, IsWarning: d.Severity == diag.SeverityLevelWarn}

	name := d.StartPos.Filename
	f := r.files.open[name]
	if path, err := filepath.Abs(name); f == nil && err == nil {
		f = r.files.readFile(path)
	}
	if f == nil {
		converted.Location = findImport(files, name)
		converted.Message = d.Error()
		return converted
	}

	// The check may have read a byte-order mark that f lacks.
	shift := len(sources[name]) - len(f.Text)
	start := min(max(0, d.StartPos.Offset-shift), len(f.Text))
	last := min(max(start, d.EndPos.Offset-shift), len(f.Text))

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
