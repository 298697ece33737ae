package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/web/manual"
)

const (
	maxDocResults   = 10
	defaultDocWidth = 80 // of text, if the output has no width
)

// newDocCommand returns divvy doc.
func newDocCommand(con console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doc [TOPIC | WORDS...]",
		Short: "Print or search the manual",
		Long: "Print a page or a section of the manual. A topic is a guide, a component or one of its blocks, a stage,\n" +
			"a function, an alert, a command, or PAGE#ANCHOR. For other words, list the sections that contain them.\n" +
			"The exit code is 1 if there is none.\n\n" +
			"Without an argument, print the index. A running node serves the manual below /docs/.",
		Example: "  divvy doc loki.process\n" +
			"  divvy doc stage.regex\n" +
			"  divvy doc prometheus.scrape.clustering\n" +
			"  divvy doc DivvyDataDropped\n" +
			"  divvy doc fleet status\n" +
			"  divvy doc --search disk full",
		ValidArgsFunction: completeTopic,
	}

	isSearch := cmd.Flags().BoolP("search", "s", false, "search for the arguments even if they name a topic")
	format := cmd.Flags().String("format", "auto", "`form` of a page: text, markdown, or auto for text only on a terminal")
	formats := cobra.FixedCompletions([]string{"auto", "markdown", "text"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("format", formats) // fails only for an unknown flag

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		printer, err := newDocPrinter(con, *format, measureTerminal(con.out), os.Getenv)
		if err != nil {
			return err
		}

		words := strings.Join(args, " ")
		if *isSearch {
			return printer.printResults(words, "")
		}
		return printer.printTopic(words)
	}
	return cmd
}

// measureTerminal returns the width of out, or 0 if it is not a terminal.
func measureTerminal(out io.Writer) int {
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return 0
	}

	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil || width == 0 {
		return defaultDocWidth
	}
	return width
}

// A docPrinter writes the output of divvy doc.
type docPrinter struct {
	con        console
	manual     manual.Manual
	isMarkdown bool
	terminal   manual.Terminal
}

// newDocPrinter returns a printer for a value of --format. width is 0 if the output is not a terminal.
func newDocPrinter(con console, format string, width int, getenv func(string) string) (docPrinter, error) {
	p := docPrinter{con: con, manual: manual.Embedded()}
	isTerminal := width > 0

	switch format {
	case "auto":
		p.isMarkdown = !isTerminal
	case "markdown":
		p.isMarkdown = true
	case "text":
	default:
		return p, fmt.Errorf("--format should be auto, markdown or text, got %q", format)
	}

	switch {
	case p.isMarkdown:
	case isTerminal:
		p.terminal.Width = width
		p.terminal.HasStyles = getenv("NO_COLOR") == "" && getenv("TERM") != "dumb"
	default:
		p.terminal.Width = defaultDocWidth
	}
	return p, nil
}

// printTopic prints a page or a section. It searches for a topic that names neither.
func (p docPrinter) printTopic(topic string) error {
	section, ok := p.manual.Find(topic)
	if !ok {
		notice := fmt.Sprintf("%q is not a topic of the manual. These sections match:\n\n", topic)
		return p.printResults(strings.ReplaceAll(topic, "#", " "), notice)
	}

	text := strings.TrimRight(section.Markdown, "\n") + "\n"
	if !p.isMarkdown {
		text = p.manual.RenderText(section, p.terminal)
	}
	_, err := io.WriteString(p.con.out, text)
	return err
}

// printResults prints the best sections for a query, after a notice on standard error.
func (p docPrinter) printResults(query, notice string) error {
	if strings.TrimSpace(query) == "" {
		return errors.New("a search needs words, such as divvy doc --search disk full")
	}

	results, total := manual.Search(p.manual.ListSections(), query, maxDocResults)
	if total == 0 {
		hint := cmp.Or(graph.DidYouMean(query, p.manual.ListTopics()), "; divvy doc prints its index")
		return fmt.Errorf("the manual does not mention %q%s", query, hint)
	}

	text := p.manual.RenderResults(results, p.terminal)
	if total > len(results) {
		text += fmt.Sprintf("\nThese are the best %d of %d sections.\n", len(results), total)
	}

	fmt.Fprint(p.con.err, notice)
	_, err := io.WriteString(p.con.out, text)
	return err
}

// completeTopic completes the next word of a topic. Only the names of commands have several words.
func completeTopic(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var typed strings.Builder
	for _, arg := range args {
		typed.WriteString(arg + " ")
	}

	var words []string
	for _, topic := range manual.Embedded().ListTopics() {
		rest, ok := strings.CutPrefix(topic, typed.String())
		if ok && !strings.Contains(rest, " ") {
			words = append(words, rest)
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}
