package targets

import (
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/fields"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/watch"
)

// hostsKey is the watch of the names of all hosts.
var hostsKey = watch.Key{Resource: "nodes", MetadataOnly: true, IsSmall: true}

// restrictToHost restricts the watch key to the pods on a host; "" means all hosts.
func restrictToHost(key watch.Key, host string) watch.Key {
	if host == "" {
		return key
	}

	if key.Field != "" {
		key.Field += ","
	}
	key.Field += fields.OneTermEqualSelector("spec.nodeName", host).String()
	key.IsSmall = true
	return key
}

// deletedHostTTL is how long a deleted host is still considered. Kubernetes removes its pods a
// minute later.
const deletedHostTTL = 10 * time.Minute

// A hostChooser chooses the hosts whose pods a shared discoverer watches.
type hostChooser struct {
	node     *owner.HostWatcher
	nodes    *activeWatch // of hostsKey
	names    map[string]bool
	deleted  map[string]time.Time // when each host was removed from names
	selector owner.HostSelector
}

// applyChange applies a change of the Kubernetes nodes, and reports whether their names may have changed.
func (h *hostChooser) applyChange(c change) bool {
	if c.isComplete {
		listed := c.listKeys()
		for name := range h.names {
			if !listed[name] {
				h.deleted[name] = time.Now()
			}
		}
		h.names = listed
		return true
	}

	for _, o := range c.objects {
		if c.event == "delete" {
			delete(h.names, o.key)
			h.deleted[o.key] = time.Now()
		} else {
			h.names[o.key] = true
		}
	}
	return c.event != "update"
}

// chooseHosts returns the hosts to watch, where "" means a single watch of all hosts. isKnown is
// false if they cannot be determined yet. watched maps each currently watched host to whether it
// has pods.
func (h *hostChooser) chooseHosts(now time.Time, watched map[string]bool) (hosts []string, isKnown bool) {
	view, ok := h.node.Preview()
	if !ok {
		return nil, false
	}

	names := maps.Clone(h.names)
	maps.DeleteFunc(h.deleted, func(host string, at time.Time) bool {
		return now.Sub(at) > deletedHostTTL && !watched[host]
	})
	for host := range h.deleted {
		names[host] = true
	}

	selection := h.selector.Select(now, owner.HostInput{
		Self:   h.node.Name,
		View:   view,
		Hosts:  maps.Keys(names),
		Linger: h.node.Linger(),
	})

	_, watchesAll := watched[""]
	switch {
	case !selection.IsShared:
	case !h.nodes.isSettled():
		return nil, false
	case len(selection.Hosts) < len(names):
		return selection.Hosts, true
	case !watchesAll && 2*len(watched) > len(names): // one watch of all would fetch most pods again
		return selection.Hosts, true
	}
	return []string{""}, true
}
