package fleetcmd

import (
	"fmt"
	"net/url"

	"github.com/spf13/cobra"
)

// newRelease returns divvy fleet release.
func newRelease(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "release TEXT",
		Short: "Scrape targets again that were set aside because they ended their nodes",
		Long: "Release the targets that are set aside and have TEXT in their URL, on all nodes. A target that is\n" +
			"still fatal ends up to three more processes. The exit code is 1 if no such target is set aside.",
		Example: "  divvy fleet release 10.0.0.7:9100",
		Args:    requireArgs(1, "a part of a target's URL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			q := apiRequest{path: "release", params: url.Values{"target": args}, body: []byte{}}
			return fetchAndShow(cmd.Context(), s, q, func(p printer, _ apiResponse, released []string) bool {
				for _, name := range released {
					fmt.Fprintln(p.w, "Released", sanitiseText(name))
				}
				if len(released) == 0 {
					fmt.Fprintf(p.w, "No target with %q in its URL is set aside; divvy fleet status lists those that are.\n", args[0])
				}
				return len(released) > 0
			})
		},
	}
}
