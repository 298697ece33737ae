package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/web/ui"
)

// withCheckedFilters rejects a request that filters by an unknown node or component. An empty result would
// look like "none is down".
func (s *Server) withCheckedFilters(query func(*http.Request) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		ctx := r.Context()
		err := cmp.Or(
			s.checkComponent(ctx, r.FormValue("component")),
			s.checkNode(ctx, r.FormValue("owner")),
			s.checkNode(ctx, r.FormValue("node")),
		)
		if err != nil {
			return nil, err
		}
		return query(r)
	}
}

// checkComponent rejects an ID that no node has. An empty one selects all components.
func (s *Server) checkComponent(ctx context.Context, id string) error {
	if _, isLocal := s.cfg.Pipeline.Component(id); isLocal || id == "" {
		return nil
	}

	f := s.cfg.Fleet.Fleet(ctx)
	var ids []string
	for _, c := range s.cfg.Pipeline.Components() {
		ids = append(ids, c.ID)
	}
	for i := range f.Nodes {
		ids = append(ids, listComponents(&f.Nodes[i])...)
	}
	if slices.Contains(ids, id) {
		return nil
	}

	scope := ""
	if len(f.Silent) > 0 {
		scope = " on the nodes that answer"
	}

	slices.Sort(ids)
	hint := cmp.Or(graph.DidYouMean(id, slices.Compact(ids)), "; divvy fleet top lists the components that pass data")
	return fmt.Errorf("there is no component %q%s%s", id, scope, hint)
}

// listComponents returns the IDs in the report of a node, with duplicates. Its configuration lacks those
// inside modules.
func listComponents(n *fleet.Node) []string {
	ids := slices.Collect(maps.Keys(n.Config.Components))
	for _, d := range n.Targets {
		ids = append(ids, d.Component)
	}
	for _, flow := range n.Flows {
		ids = append(ids, flow.Component)
	}
	for _, job := range n.Jobs {
		ids = append(ids, job.Component)
	}
	return ids
}

// checkNode rejects a name that divvy fleet status does not list. An empty one selects all nodes.
func (s *Server) checkNode(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}

	f := s.cfg.Fleet.Fleet(ctx)
	var names []string
	for i := range f.Nodes {
		names = append(names, f.Nodes[i].Name)
	}
	for _, silent := range f.Silent {
		names = append(names, silent.Name)
	}

	hasDied := slices.ContainsFunc(f.ListDeaths(), func(e fleet.Event) bool { return e.Node == name })
	if hasDied || slices.Contains(names, name) {
		return nil
	}

	hint := cmp.Or(graph.DidYouMean(name, names), "; the cluster has "+humanize.List(names))
	return fmt.Errorf("there is no node %q%s", name, hint)
}

// checkGrouping explains a query without a result, if it groups by a misspelt label. Any other label may
// just be absent for now.
func checkGrouping(ctx context.Context, accounts ui.Accounts, q volume.Query) error {
	names := []string{volume.ByMetric, volume.ByTarget, volume.ByService}
	if q.By == "" || slices.Contains(names, q.By) {
		return nil
	}

	all, err := accounts.Volume(ctx, volume.Query{Limit: volume.MaxRows})
	if err != nil {
		return err
	}
	for _, label := range all.Labels {
		names = append(names, label.Name)
	}

	if hint := graph.DidYouMean(q.By, names); hint != "" && !slices.Contains(names, q.By) {
		return fmt.Errorf("no data that the fleet sends has the label %q%s", q.By, hint)
	}
	return nil
}
