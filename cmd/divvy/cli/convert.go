package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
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
			if err := configfile.CheckFormat(format); err != nil {
				return err
			}
			if !cmd.Flags().Changed("source-format") {
				format = "" // detect it from the files
			}

			if len(args)+len(locations) == 0 {
				args = []string{"-"}
			}
			name, merged, err := configfile.ParseLocations(args, locations)
			if err != nil {
				return err
			}

			if err := merged.ApplyCollectorFlags(cmd); err != nil {
				return err
			}

			reader := configfile.Reader{Language: con.language(), Format: format, Merged: merged, Bypass: bypass}
			return convertFile(sourceFile{reader, name}, output, report, con)
		},
	}

	fs := cmd.Flags()
	fs.StringVarP(&format, "source-format", "f", "prometheus",
		"format of the file: prometheus, promtail or otelcol; without the flag it is detected")
	fs.Lookup("source-format").DefValue = "" // the help would contradict the detection
	fs.StringVarP(&output, "output", "o", "", "write the result into this file")
	fs.StringVarP(&report, "report", "r", "", "also write the list of differences into this file")
	fs.BoolVarP(&bypass, "bypass-errors", "b", false, "convert despite errors, omitting the invalid rules and blocks")
	configfile.AddConfigFlag(cmd, &locations)
	return cmd
}

// A sourceFile is a file to convert, with those that are merged into it.
type sourceFile struct {
	reader configfile.Reader
	name   string
}

// convertFile converts a file ("-" for con.in) into the file output, or onto con.out.
func convertFile(from sourceFile, output, report string, con console) error {
	files := map[string][]byte{}
	for _, name := range from.reader.Merged.ListNames(from.name) {
		if isSameFile(name, output) || isSameFile(name, report) {
			return fmt.Errorf("the output would replace the input %s; write to another file", name)
		}

		content, err := from.readPart(name, con.in)
		if err != nil {
			return fmt.Errorf("read configuration: %w", err)
		}
		files[name] = content
	}

	from.reader.Format = cmp.Or(from.reader.Format, configfile.DetectFormat(from.name, files))
	if count := len(from.reader.Merged.Overlays) + 1; count > 1 && from.reader.Format != "otelcol" {
		return fmt.Errorf("divvy convert takes one FILE, got %d; only files of the format otelcol are merged", count)
	}

	f, err := from.reader.Convert(from.name, files)
	if err != nil {
		if report != "" {
			_ = os.WriteFile(report, []byte(err.Error()+"\n"), 0o600) // the command fails in any case
		}
		return reportErrors(con, from.reader.Merged.Describe(from.name), nil, err)
	}

	f.WriteNotes(con.err)
	if report != "" {
		var notes bytes.Buffer
		f.WriteNotes(&notes)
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
	if content, isInline := s.reader.Merged.Inline[name]; isInline {
		return content, nil
	}
	if name == "-" {
		return io.ReadAll(stdin)
	}
	return charset.ReadStream(name)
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
