package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/web/manual"
)

// runDocCommand runs a command line, and returns its standard output and exit code.
func runDocCommand(args ...string) (string, int) {
	var out, messages strings.Builder
	code := execute(args, console{variant: testVariant(), in: strings.NewReader(""), out: &out, err: &messages})
	return out.String(), code
}

func TestDocPrintsMarkdownIntoAPipe(t *testing.T) {
	f := func(args, page string) {
		t.Helper()
		want, _ := docs.ReadPage(page)
		if got, code := runDocCommand(strings.Fields(args)...); got != want || code != 0 {
			t.Errorf("divvy %s exits with %d and does not print %s:\n%s", args, code, page, got)
		}
	}

	f("doc", "README")
	f("doc clustering", "clustering")
	f("doc loki.process.app", "reference/loki.process")
}

func TestDocPrintsSectionsAndSearchResults(t *testing.T) {
	f := func(args, wantStart string, wantCode int) {
		t.Helper()
		got, code := runDocCommand(strings.Fields(args)...)
		if !strings.HasPrefix(got, wantStart) || code != wantCode {
			t.Errorf("divvy %s exits with %d and prints\n%s\nwant %d and %q", args, code, got, wantCode, wantStart)
		}
	}

	f("doc stage.regex", "### `stage.regex`\n", 0)
	f("doc DivvyDataDropped", "## DivvyDataDropped\n", 0)
	f("doc prometheus.scrape.clustering", "### `clustering`\n", 0)
	f("doc fleet status", "## divvy fleet status\n", 0)
	f("doc --format=text stage.regex", "stage.regex\n~~~~~~~~~~~\n", 0)
	f("doc --search stage.regex", "loki.process › stage.regex\n  divvy doc stage.regex\n", 0)
	f("doc secretfilter", "loki.secretfilter\n  divvy doc loki.secretfilter\n", 0)
	f("doc secretfiltre", "", 1)
	f("doc --search secretfiltre", "", 1)
	f("doc --search", "", 1)
	f("doc --format=html", "", 1)
}

func TestDocFormatFollowsTerminalAndEnvironment(t *testing.T) {
	f := func(format string, width int, variable string, wantMarkdown bool, want manual.Terminal) {
		t.Helper()
		name, value, _ := strings.Cut(variable, "=")
		environment := map[string]string{name: value}

		p, err := newDocPrinter(console{variant: testVariant()}, format, width, func(name string) string { return environment[name] })
		if err != nil || p.isMarkdown != wantMarkdown || p.terminal != want {
			t.Errorf("%s, %d columns, %s: got Markdown %t, %+v and %v", format, width, variable, p.isMarkdown, p.terminal, err)
		}
	}

	f("auto", 100, "TERM=xterm", false, manual.Terminal{Width: 100, HasStyles: true})
	f("auto", 100, "TERM=dumb", false, manual.Terminal{Width: 100})
	f("auto", 100, "NO_COLOR=1", false, manual.Terminal{Width: 100})
	f("auto", 0, "TERM=xterm", true, manual.Terminal{})
	f("markdown", 100, "TERM=xterm", true, manual.Terminal{})
	f("text", 0, "TERM=xterm", false, manual.Terminal{Width: 80})
}

func TestDocCompletesTopics(t *testing.T) {
	f := func(typed, word string, want bool) {
		t.Helper()
		out, _ := runDocCommand(strings.Split("__complete doc "+typed, " ")...)
		if got := slices.Contains(strings.Split(out, "\n"), word); got != want {
			t.Errorf("after %q, %q is offered: %t; want %t", typed, word, got, want)
		}
	}

	f("", "clustering", true)
	f("", "loki.write", true)
	f("", "stage.regex", true)
	f("", "DivvyDataDropped", true)
	f("", "fleet status", false)
	f("fleet ", "status", true)
	f("fleet ", "clustering", false)
}
