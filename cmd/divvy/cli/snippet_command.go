package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// newSnippetCommand returns the command of the child process.
func newSnippetCommand(con console) *cobra.Command {
	return &cobra.Command{
		Use:    node.SnippetCommand,
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var r rules.Snippet
			limitErr := node.LimitOwnResources()
			decodeErr := json.NewDecoder(con.in).Decode(&r)
			if err := errors.Join(limitErr, decodeErr); err != nil {
				return err
			}

			text, err := trySnippet(cmd.Context(), node.DefaultConfig(con.variant), r)
			fmt.Fprint(con.out, strings.ToValidUTF8(text[:min(len(text), node.SnippetOutput)], ""))
			return err
		},
	}
}

func trySnippet(ctx context.Context, cfg node.Config, r rules.Snippet) (string, error) {
	id, text, err := rules.BuildConfig(r)
	if err != nil {
		return "", err
	}

	config, err := sandbox.Load(describeLanguage(".", cfg), map[string][]byte{"rules": []byte(text)}, nil)
	if found := configfile.ExtractDiagnostics(err); len(found) > 0 {
		return "", fmt.Errorf("line %d: %s", found[0].StartPos.Line, found[0].Message)
	}

	lset, _ := rules.Labels(r.Labels) // the page reports the error
	return tryInput(ctx, config, sandbox.Input{Component: id, Labels: lset, Text: r.Input}, true)
}
