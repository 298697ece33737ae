package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/convert"
	"github.com/divvy-collector/divvy/local/text"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// newConvertCommand returns divvy convert.
func newConvertCommand(con console) *cobra.Command {
	var format, output, report string
	var bypass bool
	var locations []string
	cmd := &cobra.Command{
		Use:   "convert [--source-format=prometheus|promtail|otelcol] [-o FILE] [FILE...]",
		Short: "Convert a configuration of Prometheus, Promtail or the OpenTelemetry Collector",
		Long: "Write a configuration of Prometheus, its agent, Promtail or the OpenTelemetry Collector\n" +
			"in divvy's language to standard output.\n" +
			"Without a file, or with -, it reads standard input. Several files of the Collector are merged in order.\n" +
			"Settings without an equivalent are listed on standard error, with their line numbers.\n" +
			"If Prometheus or divvy's components would reject the configuration, the command fails and lists all errors.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkFormat(format); err != nil {
				return err
			}
			if !cmd.Flags().Changed("source-format") {
				format = "" // detect it from the files
			}

			if len(args)+len(locations) == 0 {
				args = []string{"-"}
			}
			name, merged, err := parseLocations(args, locations)
			if err != nil {
				return err
			}

			if err := merged.applyCollectorFlags(cmd); err != nil {
				return err
			}

			from := sourceFile{format: format, name: name, merged: merged, bypass: bypass}
			return convertFile(from, output, report, con)
		},
	}

	fs := cmd.Flags()
	fs.StringVarP(&format, "source-format", "f", "prometheus",
		"format of the file: prometheus, promtail or otelcol; without the flag it is detected")
	fs.Lookup("source-format").DefValue = "" // the help would contradict the detection
	fs.StringVarP(&output, "output", "o", "", "write the result into this file")
	fs.StringVarP(&report, "report", "r", "", "also write the list of differences into this file")
	fs.BoolVarP(&bypass, "bypass-errors", "b", false, "convert despite errors, omitting the invalid rules and blocks")
	addConfigFlag(cmd, &locations)
	return cmd
}

// converters maps the name of each supported format to its converter.
var converters = map[string]func(convert.Source, []component.Kind) (convert.Result, error){
	"otelcol":    convert.Collector,
	"prometheus": convert.Prometheus,
	"promtail":   convert.Promtail,
}

// checkFormat rejects formats that have no converter.
func checkFormat(format string) error {
	if converters[format] == nil {
		return fmt.Errorf("divvy converts configurations in the formats prometheus, promtail and otelcol, not %q: "+
			"use alloy convert for others", format)
	}
	return nil
}

// A sourceFile is a file to convert, with those that are merged into it.
type sourceFile struct {
	format, name string
	merged       mergedConfig
	bypass       bool // continue despite errors
}

// A convertedConfig is the result of a conversion. It is nil for a configuration in divvy's own
// format.
type convertedConfig struct {
	convert.Result
	name  string
	texts map[string][]byte // the original files and the files that they include, by name
}

// convertFile converts a file ("-" for con.in) into the file output, or onto con.out.
func convertFile(from sourceFile, output, report string, con console) error {
	files := map[string][]byte{}
	for _, name := range from.merged.listNames(from.name) {
		if isSameFile(name, output) || isSameFile(name, report) {
			return fmt.Errorf("the output would replace the input %s; write to another file", name)
		}

		content, err := from.readPart(name, con.in)
		if err != nil {
			return fmt.Errorf("read configuration: %w", err)
		}
		files[name] = content
	}

	from.format = cmp.Or(from.format, detectFormat(from.name, files))
	if count := len(from.merged.overlays) + 1; count > 1 && from.format != "otelcol" {
		return fmt.Errorf("divvy convert takes one FILE, got %d; only files of the format otelcol are merged", count)
	}

	f, err := from.convert(files)
	if err != nil {
		if report != "" {
			_ = os.WriteFile(report, []byte(err.Error()+"\n"), 0o600) // the command fails in any case
		}
		return reportErrors(con, from.merged.describe(from.name), nil, err)
	}

	f.writeNotes(con.err)
	if report != "" {
		var notes bytes.Buffer
		f.writeNotes(&notes)
		if err := os.WriteFile(report, notes.Bytes(), 0o600); err != nil {
			return err
		}
	}

	if output == "" {
		_, err = con.out.Write(f.Text)
		return err
	}
	if info, err := os.Stat(output); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		fmt.Fprintf(con.err, "Replacing the existing file %s.\n", output)
	}
	return os.WriteFile(output, f.Text, 0o600) // it may contain passwords
}

// readPart returns the content of one part of the configuration. The name "-" stands for stdin.
func (s sourceFile) readPart(name string, stdin io.Reader) ([]byte, error) {
	if content, isInline := s.merged.inline[name]; isInline {
		return content, nil
	}
	if name == "-" {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(name)
}

// detectFormat returns "otelcol" if any of the files has that format, or else the format of the first.
func detectFormat(first string, files map[string][]byte) string {
	for _, content := range files {
		if convert.Format(content) == "otelcol" {
			return "otelcol"
		}
	}
	return convert.Format(files[first])
}

func isSameFile(a, b string) bool {
	if a == "-" {
		a = os.Stdin.Name()
	}

	first, err1 := os.Stat(a)
	second, err2 := os.Stat(b)
	if err1 != nil || err2 != nil {
		return false
	}
	return first.Mode().IsRegular() && os.SameFile(first, second)
}

// writeNotes lists the differences between the original and the converted configuration.
func (c *convertedConfig) writeNotes(w io.Writer) {
	for _, n := range c.Notes {
		fmt.Fprintf(w, "%s, %s\n", c.nameFileOf(n), n)
	}
}

// nameFileOf returns the name of the file that a note refers to.
func (c *convertedConfig) nameFileOf(n convert.Note) string { return cmp.Or(n.File, c.name) }

// convert decodes and converts the content of the files. An invalid configuration is an error,
// unless s.bypass allows omitting the invalid parts.
func (s sourceFile) convert(files map[string][]byte) (*convertedConfig, error) {
	f := &convertedConfig{name: s.name, texts: map[string][]byte{}}
	for _, name := range s.merged.listNames(s.name) {
		plain, err := text.Decode(files[name])
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		f.texts[name] = plain
	}

	dir, err := os.Getwd()
	if err != nil {
		return nil, fmt.Errorf("find the base directory for relative paths in %s: %w", s.name, err)
	}

	from := convert.Source{Text: f.texts[s.name], Name: s.name, Dir: dir, Files: f.readGlob}
	for _, name := range s.merged.overlays {
		from.Overlays = append(from.Overlays, convert.File{Name: name, Text: f.texts[name]})
	}

	var all diag.Diagnostics
	for tries := 0; ; tries++ { // omitting one part can invalidate another
		f.Result, err = converters[s.format](from, components.All())
		diags := extractDiagnostics(err)
		switch {
		case err == nil:
			diags = f.findErrors()
		case diags == nil:
			return nil, fmt.Errorf("convert %s: %w", s.merged.describe(s.name), err)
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

		if err != nil || !s.bypass || tries == 100 {
			return nil, &pipeline.Problems{Diagnostics: all, Sources: f.texts}
		}
		from.Omit(diags)
	}
}

// findErrors returns the errors for which the original program would reject the configuration or,
// if there are none, the errors that divvy's components find.
func (c *convertedConfig) findErrors() diag.Diagnostics {
	if len(c.Mistakes) > 0 {
		return c.Mistakes
	}

	cfg := pipeline.Config{Kinds: components.All(), Blocks: newNopBlocks(), Level: component.Experimental}
	_, err := pipeline.Check(cfg, map[string][]byte{c.name: c.Text})
	return c.Locate(extractDiagnostics(err))
}

// readGlob reads the files that match a pattern, and records their content in texts.
func (c *convertedConfig) readGlob(pattern string) (all []convert.File) {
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

	plain, err := text.Decode(encoded)
	if err != nil {
		err = fmt.Errorf("read %s: %w", name, err)
	}
	return convert.File{Name: name, Text: plain, Err: err}
}

// readConfig returns the files of the configuration at path, and the conversion result if it is in
// another format.
func (c *Config) readConfig(path string) (map[string][]byte, *convertedConfig, error) {
	return c.convertSnapshot(path, c.readSnapshot(path))
}

// readSnapshot reads the files of the configuration at path, and those that are merged into it.
func (c *Config) readSnapshot(path string) snapshot {
	s := snapshot{files: map[string][]byte{}}
	for _, name := range c.merged.listNames(path) {
		files, err := c.readPart(name)
		maps.Copy(s.files, files)
		s.err = cmp.Or(s.err, err)
	}
	return s
}

// readPart returns the files of one part of the configuration.
func (c *Config) readPart(name string) (map[string][]byte, error) {
	if content, isInline := c.merged.inline[name]; isInline {
		return map[string][]byte{name: content}, nil
	}

	stat, err := statSource(name)
	if err != nil {
		return nil, err
	}
	if stat.IsDir() && c.compat.needsConversion() {
		return nil, fmt.Errorf("--config.format=%s needs a file, not a directory: %s", c.compat.format, filepath.Clean(name))
	}
	return readSources(name)
}

// convertSnapshot is readConfig for files that have been read already.
func (c *Config) convertSnapshot(path string, s snapshot) (map[string][]byte, *convertedConfig, error) {
	if err := s.validate(); err != nil {
		return nil, nil, err
	}
	if !c.compat.needsConversion() {
		return s.files, nil, nil
	}

	source := sourceFile{format: c.compat.format, name: path, merged: c.merged, bypass: c.compat.bypass}
	f, err := source.convert(s.files)
	if err != nil {
		return nil, nil, err
	}
	return map[string][]byte{path: f.Text}, f, nil
}

// mapErrorPositions translates the positions in err from the converted text to the original file.
func (c *convertedConfig) mapErrorPositions(err error) error {
	ds := extractDiagnostics(err)
	if c == nil || ds == nil {
		return err
	}
	return &pipeline.Problems{Diagnostics: c.Locate(ds), Sources: c.texts}
}
