package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/docs"
)

// newDocCommand returns divvy doc.
func newDocCommand(con console) *cobra.Command {
	return &cobra.Command{
		Use:   "doc [COMPONENT | ALERT | GUIDE]",
		Short: "Print a page of the manual",
		Long: "Print the reference of a component, the runbook of an alert, or a guide, as Markdown.\n" +
			"Without an argument, list all pages. A running node serves them below /docs/.",
		Example: "  divvy doc loki.process\n  divvy doc DivvyDataDropped\n  divvy doc clustering",
		Args:    cobra.MaximumNArgs(1),
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return listTopics(), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) (err error) {
			text := strings.Join(listTopics(), "\n") + "\n"
			if len(args) > 0 {
				text, err = readTopic(args[0])
			}
			fmt.Fprint(con.out, text)
			return err
		},
	}
}

func listTopics() (names []string) {
	for _, page := range slices.Concat(docs.ListPages(""), docs.ListPages("reference/")) {
		names = append(names, path.Base(page))
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "README" })
}

// readTopic also accepts the ID of a component, and the name of a stage.
func readTopic(name string) (string, error) {
	if strings.HasPrefix(name, "stage.") {
		name = "loki.process"
	}
	name = strings.TrimPrefix(name, "docs/")
	local := path.Base(name)

	pages := []string{
		"reference/" + name,
		name,
		name + "/README",
		"reference/" + strings.TrimSuffix(local, path.Ext(local)),
	}
	for _, page := range pages {
		if text, ok := docs.ReadPage(page); ok {
			return text, nil
		}
	}

	runbooks, _ := docs.ReadPage("runbooks")
	for section := range strings.SplitSeq(runbooks, "\n##") {
		if title, _, _ := strings.Cut(section, "\n"); strings.EqualFold(strings.TrimLeft(title, "# "), name) {
			return "##" + section, nil
		}
	}

	similar := slices.DeleteFunc(listTopics(), func(topic string) bool { return !strings.Contains(topic, name) })
	if len(similar) > 0 {
		return "", fmt.Errorf("the manual has no page %q; did you mean %s?", name, strings.Join(similar, ", "))
	}
	return "", fmt.Errorf("the manual has no page %q; divvy doc lists all pages", name)
}
