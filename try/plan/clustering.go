package plan

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// An Unshared is a component whose whole work every node would do.
type Unshared struct {
	Component string `json:"component"`
	WasShared bool   `json:"wasShared"`  // otherwise it is new, and has no clustering block
	InCluster bool   `json:"duplicates"` // there are several nodes now
}

func (c *Component) addClustering(i Instance) {
	block := findField(i.Arguments, "clustering")

	// Discovery without clustering costs more, but duplicates no data.
	c.canCluster = block.Kind() == reflect.Pointer && findFamily(c) != "discovery"
	if c.canCluster && !block.IsNil() {
		c.Clustering = new(readField[bool](block.Interface(), "enabled"))
	}
}

func (c *Component) isClustered() bool { return c.Clustering != nil && *c.Clustering }

// findUnshared sets p.Unshared.
func (p *Plan) findUnshared(running State) {
	inCluster := running.Nodes > 1
	after := p.router.after
	for _, id := range slices.Sorted(maps.Keys(after)) {
		c := after[id]
		if c.isClustered() || !after.hasCommonWork(c) || !p.isChanged(p.router.before[id], c) {
			continue
		}

		// The text of a module is not known, so a new component in it may have local work.
		isForgotten := c.predecessor == nil && c.Clustering == nil && id == findRoot(id)
		wasShared := c.predecessor != nil && c.predecessor.isClustered()
		if wasShared || (isForgotten && inCluster && !after.addsHostLabels(c)) {
			p.Unshared = append(p.Unshared, Unshared{Component: id, WasShared: wasShared, InCluster: inCluster})
		}
	}
}

// hasCommonWork reports whether a component supports clustering, and has the same work on all nodes.
func (g graph) hasCommonWork(c *Component) bool { return c.canCluster && !g.isLocal(c) }

// localKinds are the types whose targets are on the node's own host.
var localKinds = []string{
	"discovery.docker", "discovery.kubelet", "discovery.process", "discovery.consulagent",
	"prometheus.exporter.cadvisor", "prometheus.exporter.process", "prometheus.exporter.self",
	"prometheus.exporter.statsd", "prometheus.exporter.unix", "prometheus.exporter.windows",
}

// isLocal reports whether the targets of a component may depend on the node.
func (g graph) isLocal(c *Component) bool {
	selectsByHost := usesHostValue(c, "targets", "rule", "selectors", "selector")
	if selectsByHost || slices.Contains(localKinds, c.Kind) || strings.Contains(c.text.String(), "node_filter {") {
		return true
	}

	for _, input := range g {
		if slices.Contains(input.readers, c.ID) && g.isLocal(input) {
			return true
		}
	}
	return false
}

// addsHostLabels reports whether the data of a source may get labels that distinguish the nodes.
func (g graph) addsHostLabels(source *Component) bool {
	for id, c := range g {
		if g.reaches(source.ID, id) && usesHostValue(c, "external_labels", "rule", "endpoint > write_relabel_config") {
			return true
		}
	}
	return false
}

// usesHostValue reports whether one of the given arguments depends on the machine.
func usesHostValue(c *Component, paths ...string) bool {
	return slices.ContainsFunc(listAttributes("", c.text), func(e edit) bool {
		return e.isIn(paths...) && hostValue.MatchString(e.after)
	})
}
