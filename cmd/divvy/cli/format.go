package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/grafana/alloy/syntax/printer"
	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// newFormatCommand returns divvy fmt.
func newFormatCommand(con console) *cobra.Command {
	var write, test bool
	cmd := &cobra.Command{
		Use:     "fmt [-w|-t] [FILE]",
		Aliases: []string{"format"},
		Short:   "Write a configuration file in its canonical form",
		Long: "Write a configuration file in its canonical form to standard output.\n" +
			"Without a file, or with -, it reads standard input.",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("divvy fmt takes one FILE, got %d; see divvy fmt --help", len(args))
			}
			return nil
		},
		ValidArgsFunction: completeConfig,
		RunE: func(_ *cobra.Command, args []string) error {
			if write && test {
				return errors.New("-w writes the file and -t writes nothing; leave one out")
			}
			return formatFile(append(args, "-")[0], write, test, con)
		},
	}

	cmd.Flags().BoolVarP(&write, "write", "w", false, "write the result into the file")
	cmd.Flags().BoolVarP(&test, "test", "t", false, "only check; fail if the file is not in its canonical form")
	return cmd
}

// formatFile formats the named file ("-" for con.in). It prints the result, writes it to the file,
// or only compares. A file that is already in canonical form is not written, so it keeps its
// modification time.
func formatFile(name string, write, test bool, con console) error {
	if name == "-" && write {
		return errors.New("-w cannot write into standard input; leave it out, or name a file")
	}

	text, err := readFormatInput(name, con.in)
	if err != nil {
		return err
	}

	formatted, err := format(name, text)
	if err != nil {
		title := name
		if name == "-" {
			title = "standard input"
		}
		return reportErrors(con, title, map[string][]byte{name: text}, err)
	}

	switch {
	case test && bytes.Equal(text, formatted):
		return nil
	case test:
		return fmt.Errorf("%s is not in its canonical form; divvy fmt -w %s writes it", name, name)
	case write && bytes.Equal(text, formatted):
		return nil
	case write:
		if err := atomicfile.Edit(name, formatted); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
		return nil
	}
	_, err = con.out.Write(formatted)
	return err
}

// readFormatInput returns the text to format.
func readFormatInput(name string, stdin io.Reader) ([]byte, error) {
	if name == "-" {
		text, err := io.ReadAll(stdin)
		return charset.Text(text), err
	}

	stat, err := configfile.StatSource(name)
	if err != nil {
		return nil, err
	}
	if stat.IsDir() {
		return nil, fmt.Errorf("%s is a directory; name one file", name)
	}
	return charset.ReadStream(name)
}

// format returns text in its canonical form, and is idempotent. The library's printer is not, for
// example after it has joined a two-line list, so it is applied until the text no longer changes.
func format(name string, text []byte) ([]byte, error) {
	const maxPasses = 10 // no known input needs more than two
	for range maxPasses {
		next, err := formatOnce(name, text)
		if err != nil || bytes.Equal(next, text) {
			return next, err
		}
		text = next
	}
	return text, nil
}

// formatOnce applies the library's printer to text.
func formatOnce(name string, text []byte) ([]byte, error) {
	file, ds := graph.ParseFile(name, text)
	if len(ds) > 0 {
		return nil, graph.Sort(ds)
	}

	var out bytes.Buffer
	if err := printer.Fprint(&out, file); err != nil {
		return nil, fmt.Errorf("format %s: %w", name, err)
	}
	if out.Len() > 0 {
		out.WriteByte('\n')
	}
	return out.Bytes(), nil
}
