package cli

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const commandLinePath = "../../../docs/command-line.md"

const commandLineIntroduction = "# Command line\n\n" +
	"<!-- Generated from the commands in cmd/divvy/cli by make update. Do not edit. -->\n\n" +
	"This page lists all commands with their flags. `divvy COMMAND --help` prints the same for one command, " +
	"and `divvy --version` prints the version.\n"

func TestCommandLinePageIsCurrent(t *testing.T) {
	want := formatCommandLinePage()

	// Package script defines the flag.
	if flag.Lookup("update").Value.String() == "true" {
		if err := os.WriteFile(commandLinePath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	got, err := os.ReadFile(commandLinePath)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is not up to date; run make update: %s", commandLinePath, diff)
	}
}

func TestCommandLinePageHasEachFlagOnceAndNoHostName(t *testing.T) {
	page := formatCommandLinePage()
	f := func(text string, want int) {
		t.Helper()
		if got := strings.Count(page, text); got != want {
			t.Errorf("the page has %q %d times; want %d", text, got, want)
		}
	}

	f("\n## divvy fleet status\n", 1)
	f("| `--bearer-token-file file` |", 1)
	f("| `--cluster.node-name name` | the name of the host |", 1)
	f("divvy man", 0)
}

// formatCommandLinePage returns docs/command-line.md.
func formatCommandLinePage() string {
	root := newRoot(console{variant: testVariant()})
	addCompletionSummary(root)

	var b strings.Builder
	b.WriteString(commandLineIntroduction)
	writeSubcommandTable(&b, root)
	for _, cmd := range listVisibleCommands(root) {
		writeCommand(&b, cmd)
	}
	return b.String()
}

// addCompletionSummary adds one command in place of Cobra's own, which has a subcommand for each shell.
func addCompletionSummary(root *cobra.Command) {
	root.AddCommand(&cobra.Command{
		Use:     "completion bash|fish|powershell|zsh",
		Short:   "Print the completion script for a shell",
		Long:    "Print the completion script for a shell. With --help after the shell's name, explain how to install it.",
		Example: "source <(divvy completion bash)",
		Run:     func(*cobra.Command, []string) {},
	})
}

func listVisibleCommands(parent *cobra.Command) []*cobra.Command {
	var visible []*cobra.Command
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			visible = append(visible, cmd)
		}
	}
	return visible
}

// writeCommand writes the sections of cmd and its subcommands.
func writeCommand(b *strings.Builder, cmd *cobra.Command) {
	fmt.Fprintf(b, "\n## %s\n", cmd.CommandPath())
	usage := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		usage = cmd.CommandPath() + " COMMAND [flags]"
	}
	writeCodeBlock(b, "text", usage)

	description := cmd.Long
	if description == "" {
		description = cmd.Short + "."
	}
	writeDescription(b, description)

	if cmd.Example != "" {
		writeCodeBlock(b, "sh", cmd.Example)
	}
	writeSubcommandTable(b, cmd)
	writeFlagTable(b, cmd.LocalFlags())
	if cmd.HasAvailableInheritedFlags() {
		fmt.Fprintf(b, "\nThe flags of %s also apply.\n", formatCommandLink(cmd.Parent()))
	}

	for _, sub := range listVisibleCommands(cmd) {
		writeCommand(b, sub)
	}
}

// writeDescription converts help text to Markdown. An indented paragraph is code.
func writeDescription(b *strings.Builder, text string) {
	for paragraph := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			writeCodeBlock(b, "text", paragraph)
			continue
		}
		fmt.Fprintf(b, "\n%s\n", formatProse(strings.ReplaceAll(paragraph, "\n", " ")))
	}
}

// writeCodeBlock writes text without the indentation of help output.
func writeCodeBlock(b *strings.Builder, language, text string) {
	fmt.Fprintf(b, "\n```%s\n", language)
	for line := range strings.SplitSeq(strings.Trim(text, "\n"), "\n") {
		b.WriteString(strings.TrimPrefix(line, "  ") + "\n")
	}
	b.WriteString("```\n")
}

func writeSubcommandTable(b *strings.Builder, parent *cobra.Command) {
	if !parent.HasAvailableSubCommands() {
		return
	}

	b.WriteString("\n| command | purpose |\n|---|---|\n")
	for _, cmd := range listVisibleCommands(parent) {
		fmt.Fprintf(b, "| %s | %s |\n", formatCommandLink(cmd), formatProse(cmd.Short))
	}
}

func formatCommandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[%s](#%s)", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

func writeFlagTable(b *strings.Builder, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}

	b.WriteString("\n| flag | default | meaning |\n|---|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}

		value, usage := pflag.UnquoteUsage(f)
		name := "`" + strings.TrimSpace("--"+f.Name+" "+value) + "`"
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}

		cells := []string{name, formatFlagDefault(f), formatProse(usage)}
		for _, cell := range cells {
			fmt.Fprintf(b, "| %s ", strings.ReplaceAll(cell, "|", `\|`))
		}
		b.WriteString("|\n")
	})
}

func formatFlagDefault(f *pflag.Flag) string {
	if f.Name == "cluster.node-name" {
		return "the name of the host"
	}

	// pflag puts brackets around a list, which the flag does not accept.
	value := f.DefValue
	if _, isList := f.Value.(pflag.SliceValue); isList {
		value = strings.Trim(value, "[]")
	}

	switch value {
	case "", "false", "0", "0s":
		return ""
	}
	return "`" + value + "`"
}

// codeInProse matches flags, and words with characters that Markdown would interpret.
var codeInProse = regexp.MustCompile(`\B--[a-z][\w.=-]*\w|[^\s(]*[*_<$\\][^\s,;)]*[^\s,;).:]`)

func formatProse(text string) string { return codeInProse.ReplaceAllString(text, "`$0`") }
