package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"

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
	cmd := &cobra.Command{
		Use:   "convert [--source-format=prometheus|promtail|otelcol] [-o FILE] [FILE]",
		Short: "Convert a configuration of Prometheus, Promtail or the OpenTelemetry Collector",
		Long: "Write a configuration of Prometheus, its agent, Promtail or the OpenTelemetry Collector\n" +
			"in divvy's language to standard output.\n" +
			"Without a file, or with -, it reads standard input.\n" +
			"Settings without an equivalent are listed on standard error, with their line numbers.\n" +
			"If Prometheus or divvy's components would reject the configuration, the command fails and lists all errors.",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("divvy convert takes one FILE, got %d; see divvy convert --help", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkFormat(format); err != nil {
				return err
			}
			if !cmd.Flags().Changed("source-format") {
				format = "" // detect it from the file
			}

			from := sourceFile{format: format, name: append(args, "-")[0], bypass: bypass}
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

// A sourceFile is a file to convert.
type sourceFile struct {
	format, name string
	bypass       bool // continue despite errors
}

// A convertedConfig is the result of a conversion. It is nil for a configuration in divvy's own
// format.
type convertedConfig struct {
	convert.Result
	name  string
	texts map[string][]byte // the original file and the files that it includes, by name
}

// convertFile converts a file ("-" for con.in) into the file output, or onto con.out.
func convertFile(from sourceFile, output, report string, con console) error {
	read := func() ([]byte, error) { return os.ReadFile(from.name) }
	if from.name == "-" {
		read = func() ([]byte, error) { return io.ReadAll(con.in) }
	}
	text, err := read()
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	if isSameFile(from.name, output) || isSameFile(from.name, report) {
		return fmt.Errorf("the output would replace the input %s; write to another file", from.name)
	}

	from.format = cmp.Or(from.format, convert.Format(text))
	f, err := from.convert(text)
	if err != nil {
		if report != "" {
			_ = os.WriteFile(report, []byte(err.Error()+"\n"), 0o600) // the command fails in any case
		}
		return reportErrors(con, from.name, nil, err)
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
		fmt.Fprintf(w, "%s, %s\n", c.name, n)
	}
}

// convert decodes and converts the content of the file. An invalid configuration is an error,
// unless s.bypass allows omitting the invalid parts.
func (s sourceFile) convert(encoded []byte) (*convertedConfig, error) {
	plain, err := text.Decode(encoded)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.name, err)
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, fmt.Errorf("find the base directory for relative paths in %s: %w", s.name, err)
	}

	f := &convertedConfig{name: s.name, texts: map[string][]byte{s.name: plain}}
	from := convert.Source{Text: plain, Name: s.name, Dir: dir, Files: f.readGlob}

	var original diag.Diagnostics
	for tries := 0; ; tries++ { // omitting one part can invalidate another
		f.Result, err = converters[s.format](from, components.All())
		diags := extractDiagnostics(err)
		switch {
		case err == nil:
			diags = f.findErrors()
		case diags == nil:
			return nil, fmt.Errorf("convert %s: %w", s.name, err)
		}
		if len(diags) == 0 {
			return f, nil
		}

		if tries == 0 {
			original = diags
		}
		if err != nil || !s.bypass || tries == 100 {
			return nil, &pipeline.Problems{Diagnostics: original, Sources: f.texts}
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

// readSnapshot reads the files of the configuration at path.
func (c *Config) readSnapshot(path string) snapshot {
	stat, err := statSource(path)
	if err != nil {
		return snapshot{err: err}
	}
	if stat.IsDir() && c.compat.needsConversion() {
		err := fmt.Errorf("--config.format=%s needs a file, not a directory: %s", c.compat.format, filepath.Clean(path))
		return snapshot{err: err}
	}

	files, err := readSources(path)
	return snapshot{files: files, err: err}
}

// convertSnapshot is readConfig for files that have been read already.
func (c *Config) convertSnapshot(path string, s snapshot) (map[string][]byte, *convertedConfig, error) {
	if err := s.validate(); err != nil || !c.compat.needsConversion() {
		return s.files, nil, err
	}

	source := sourceFile{format: c.compat.format, name: path, bypass: c.compat.bypass}
	f, err := source.convert(s.files[path])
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
