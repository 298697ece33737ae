package fleetcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/tap"
)

// tapOptions are the flags of divvy fleet tap.
type tapOptions struct {
	sample      float64
	limit       int
	onlyDropped bool
}

// newTap returns divvy fleet tap.
func newTap(s *session) *cobra.Command {
	var o tapOptions
	cmd := &cobra.Command{
		Use:   "tap COMPONENT [SELECTOR]",
		Short: "Stream the data that passes a component on all nodes",
		Long: "Print the items that pass a component on any node, including dropped ones, until Ctrl-C. The selector\n" +
			"applies to labels before or after the component, and to the attributes and names of OTLP items.\n\n" +
			"A node takes part only if its configuration has livedebugging { enabled = true }.",
		Example: "  divvy fleet tap loki.process.app '{level=\"error\"}'\n" +
			"  divvy fleet tap otelcol.processor.filter.noise service.name=cart --dropped --limit 10 --json",
		Args:              requireArgRange(1, 2, "the ID of a component, and optionally a selector"),
		ValidArgsFunction: s.completeComponent,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !(o.sample > 0 && o.sample <= 1) {
				return exitFailed(errors.New("--sample must be above 0 and at most 1"))
			}

			params := url.Values{"component": args[:1], "l": args[1:], "sampleProb": {fmt.Sprint(o.sample)}}
			read := func(resp *http.Response) error { return s.printItems(resp.Body, o) }
			return s.client.doRequest(cmd.Context(), apiRequest{path: "tap", params: params}, read)
		},
	}

	fs := cmd.Flags()
	fs.Float64Var(&o.sample, "sample", 1, "`share` of the items to show")
	fs.IntVar(&o.limit, "limit", 0, "exit after this `number` of items; 0: never")
	fs.BoolVar(&o.onlyDropped, "dropped", false, "show only items that are dropped or fail")
	return cmd
}

// printItems prints a stream. Notices go to standard error.
func (s *session) printItems(stream io.Reader, o tapOptions) error {
	decoder := json.NewDecoder(stream)
	p := s.newPrinter()

	for shown := 0; o.limit <= 0 || shown < o.limit; {
		var item tap.Item
		if err := decoder.Decode(&item); err != nil {
			return fmt.Errorf("the node has ended the stream: %w", err)
		}

		if item.Outcome == tap.Notice {
			printer{w: s.Err}.printLine("node %s: %s", item.Node, item.Text)
			continue
		}
		if o.onlyDropped && item.Outcome == tap.Passed {
			continue
		}

		s.printItem(p, item)
		shown++
	}
	return nil
}

// printItem prints an item as JSON, or each of its lines after the name of its node.
func (s *session) printItem(p printer, item tap.Item) {
	if s.json {
		encoder := json.NewEncoder(s.Out)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(item)
		return
	}

	style := map[string]textStyle{tap.Dropped: faint, tap.Failed: bad}[item.Outcome]
	for row := range strings.SplitSeq(strings.ReplaceAll(item.Text, "\t", `\t`), "\n") {
		p.printStyled(style, "%s  %s", item.Node, row)
	}
}
