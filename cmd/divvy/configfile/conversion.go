package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// converters maps the name of each supported format to its converter.
var converters = map[string]func(convert.Source, []component.Kind) (convert.Result, error){
	"otelcol":    convert.Collector,
	"prometheus": convert.Prometheus,
	"promtail":   convert.Promtail,
}

// CheckFormat rejects formats that have no converter.
func CheckFormat(format string) error {
	if converters[format] == nil {
		return fmt.Errorf("divvy converts configurations in the formats prometheus, promtail and otelcol, not %q: "+
			"use alloy convert for others", format)
	}
	return nil
}

// A Converted is the result of a conversion. It is nil for a configuration in divvy's own
// format.
type Converted struct {
	convert.Result
	name  string
	texts map[string][]byte // the original files and the files that they include, by name
}

// DetectFormat returns "otelcol" if any of the files has that format, or else the format of the first.
func DetectFormat(first string, files map[string][]byte) string {
	for _, content := range files {
		if convert.Format(content) == "otelcol" {
			return "otelcol"
		}
	}
	return convert.Format(files[first])
}

// WriteNotes lists the differences between the original and the converted configuration.
func (c *Converted) WriteNotes(w io.Writer) {
	for _, n := range c.Notes {
		fmt.Fprintf(w, "%s, %s\n", c.NameFileOf(n), n)
	}
}

// NameFileOf returns the name of the file that a note refers to.
func (c *Converted) NameFileOf(n convert.Note) string { return cmp.Or(n.File, c.name) }

// Convert decodes and converts the content of the files. An invalid configuration is an error,
// unless r.bypass allows omitting the invalid parts.
func (r *Reader) Convert(first string, files map[string][]byte) (*Converted, error) {
	isOfCollector := func(k component.Kind) bool { return k.Data == live.OpenTelemetry }
	if r.Format == "otelcol" && !slices.ContainsFunc(r.Kinds, isOfCollector) {
		return nil, errors.New("this build lacks the OpenTelemetry Collector; the standard build, divvy, has it")
	}

	f := &Converted{name: first, texts: map[string][]byte{}}
	for _, name := range r.Merged.ListNames(first) {
		plain, err := charset.Decode(files[name])
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		f.texts[name] = plain
	}

	dir, err := os.Getwd()
	if err != nil {
		return nil, fmt.Errorf("find the base directory for relative paths in %s: %w", first, err)
	}

	from := convert.Source{Text: f.texts[first], Name: first, Dir: dir, Files: f.readGlob}
	for _, name := range r.Merged.Overlays {
		from.Overlays = append(from.Overlays, convert.File{Name: name, Text: f.texts[name]})
	}

	var all diag.Diagnostics
	for tries := 0; ; tries++ { // omitting one part can invalidate another
		f.Result, err = converters[r.Format](from, r.listConvertible())
		diags := ExtractDiagnostics(err)
		switch {
		case err == nil:
			diags = f.findErrors(r.Language)
		case diags == nil:
			return nil, fmt.Errorf("convert %s: %w", r.Merged.Describe(first), err)
		}
		if len(diags) == 0 {
			return f, nil
		}

		// If the omissions leave nothing to run, the cause can be among the errors of any round.
		for _, d := range diags {
			if !slices.Contains(all, d) {
				all = append(all, d)
			}
		}

		if err != nil || !r.Bypass || tries == 100 {
			return nil, &pipeline.Problems{Diagnostics: all, Sources: f.texts}
		}
		from.Omit(diags)
	}
}

// findErrors returns the errors for which the original program would reject the configuration or,
// if there are none, the errors that divvy's components find.
func (c *Converted) findErrors(language Language) diag.Diagnostics {
	if len(c.ArgumentErrors) > 0 {
		return c.ArgumentErrors
	}

	cfg := language.Describe("", component.Experimental)
	_, err := pipeline.Check(cfg, map[string][]byte{c.name: c.Text})
	return c.Locate(ExtractDiagnostics(err))
}

// readGlob reads the files that match a pattern, and records their content in texts.
func (c *Converted) readGlob(pattern string) (all []convert.File) {
	names, err := filepath.Glob(pattern)
	if err != nil {
		return []convert.File{{Name: pattern, Err: fmt.Errorf("read %s: %w", pattern, err)}}
	}

	for _, name := range names {
		file := readIncludedFile(name)

		c.texts[name] = file.Text
		all = append(all, file)
	}
	return all
}

// readIncludedFile reads and decodes a file that a configuration includes.
func readIncludedFile(name string) convert.File {
	encoded, err := os.ReadFile(name)
	if err != nil {
		return convert.File{Name: name, Err: err}
	}

	plain, err := charset.Decode(encoded)
	if err != nil {
		err = fmt.Errorf("read %s: %w", name, err)
	}
	return convert.File{Name: name, Text: plain, Err: err}
}

// MapErrorPositions translates the positions in err from the converted text to the original file.
func (c *Converted) MapErrorPositions(err error) error {
	ds := ExtractDiagnostics(err)
	if c == nil || ds == nil {
		return err
	}
	return &pipeline.Problems{Diagnostics: c.Locate(ds), Sources: c.texts}
}
