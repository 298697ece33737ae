package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// newManCommand returns divvy man, which generates the manual pages. It is hidden because only
// packaging needs it.
func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write a manual page for each command into a directory",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return writeManPages(cmd.Root(), args[0])
		},
	}
}

// writeManPages writes the pages of cmd and its subcommands into dir.
func writeManPages(cmd *cobra.Command, dir string) error {
	if err := os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(manPage(cmd)), 0o644); err != nil {
		return err
	}

	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		if err := writeManPages(sub, dir); err != nil {
			return err
		}
	}
	return nil
}

// manName returns the name under which man finds the page of cmd, such as
// divvy-fleet-status.
func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// manPage returns the page of cmd in the macros of man(7).
func manPage(cmd *cobra.Command) string {
	var b strings.Builder
	section := func(name, text string) {
		text = strings.Trim(text, "\n")
		if text != "" {
			fmt.Fprintf(&b, ".SH %s\n%s\n", name, text)
		}
	}

	cmd.InitDefaultHelpFlag()
	name := manName(cmd)
	fmt.Fprintf(&b, ".TH %s 1 \"\" \"divvy %s\" \"divvy\"\n", strings.ToUpper(name), escapeRoff(build.Current().Version))
	section("NAME", escapeRoff(name)+` \- `+escapeRoff(cmd.Short))
	section("SYNOPSIS", `.B `+escapeRoff(cmd.UseLine()))
	section("DESCRIPTION", escapeRoff(cmd.Long))
	section("OPTIONS", manOptions(cmd.LocalFlags()))
	section("INHERITED OPTIONS", manOptions(cmd.InheritedFlags()))
	if cmd.Example != "" {
		section("EXAMPLES", ".nf\n"+escapeRoff(cmd.Example)+"\n.fi")
	}

	var others []string
	if cmd.HasParent() {
		others = append(others, fmt.Sprintf(".BR %s (1)", escapeRoff(manName(cmd.Parent()))))
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			others = append(others, fmt.Sprintf(".BR %s (1)", escapeRoff(manName(sub))))
		}
	}
	section("SEE ALSO", strings.Join(others, ",\n"))
	return b.String()
}

// manOptions returns a paragraph for each flag that is not hidden.
func manOptions(flags *pflag.FlagSet) string {
	var b strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Deprecated != "" {
			return
		}

		value, usage := pflag.UnquoteUsage(f)
		b.WriteString(".TP\n")
		if f.Shorthand != "" {
			fmt.Fprintf(&b, `\fB\-%s\fR, `, f.Shorthand)
		}
		fmt.Fprintf(&b, `\fB%s\fR`, escapeRoff("--"+f.Name))
		if value != "" {
			fmt.Fprintf(&b, `=\fI%s\fR`, escapeRoff(value))
		}

		fmt.Fprintf(&b, "\n%s", escapeRoff(usage))
		switch f.DefValue {
		case "", "false", "0", "0s", "[]":
		case node.HostName(): // of the build machine
			b.WriteString(" (default: the name of the host)")
		default:
			fmt.Fprintf(&b, " (default: %s)", escapeRoff(f.DefValue))
		}
		b.WriteByte('\n')
	})
	return b.String()
}

// escapeRoff escapes text so that roff prints it literally.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, `-`, `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
