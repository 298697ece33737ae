package fleetcmd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
)

// completeTimeout limits the request that a shell completion makes.
const completeTimeout = time.Second

// completeFiles offers names of files for some flags.
func completeFiles(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		registerCompletion(cmd, name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
	}
}

// completeValues offers values for a flag.
func completeValues(cmd *cobra.Command, flag string, values []string) {
	registerCompletion(cmd, flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// completeFromFleet completes a flag with values from the status of the fleet's nodes.
func (s *session) completeFromFleet(cmd *cobra.Command, flag string, valuesOf func(fleet.Node) []string) {
	registerCompletion(cmd, flag, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
		defer cancel()

		var f fleet.Status
		if _, err := s.client.getJSON(ctx, apiRequest{path: "status"}, &f); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}

		values := map[string]bool{}
		for _, n := range f.Nodes {
			for _, v := range valuesOf(n) {
				values[v] = true
			}
		}
		return slices.Sorted(maps.Keys(values)), cobra.ShellCompDirectiveNoFileComp
	})
}

// completeComponent completes the first argument with the components that have counted items.
func (s *session) completeComponent(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}

	ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
	defer cancel()

	var balances traffic.Balances
	if _, err := s.client.getJSON(ctx, apiRequest{path: "balance"}, &balances); err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}

	var ids []string
	for _, b := range balances.Components {
		ids = append(ids, b.Component)
	}
	return ids, cobra.ShellCompDirectiveNoFileComp
}

func registerCompletion(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic("BUG: " + err.Error())
	}
}

// nameOf returns the values of --owner that a node adds.
func nameOf(n fleet.Node) []string { return []string{n.Name} }

// componentsOf returns the values of --component that a node adds.
func componentsOf(n fleet.Node) []string {
	var ids []string
	for _, d := range n.Targets {
		ids = append(ids, d.Component)
	}
	return ids
}
