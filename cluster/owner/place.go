package owner

import (
	"encoding/json"
	"slices"
	"strings"
	"unique"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A Location describes where a target runs. Empty fields are unknown.
type Location struct {
	Zone  string `json:"zone,omitempty"`
	Host  string `json:"host,omitempty"`
	IsPod bool   `json:"isPod,omitempty"` // it belongs to a pod on the Kubernetes node Host
}

// A Place is an interned Location. It takes one word, which matters because every node keeps it
// for every target. The zero Place is the zero Location.
type Place struct{ handle unique.Handle[Location] }

// NewPlace returns the Place of l.
func NewPlace(l Location) Place {
	if l == (Location{}) {
		return Place{}
	}
	return Place{unique.Make(l)}
}

// Location returns the argument of NewPlace.
func (p Place) Location() Location {
	if p == (Place{}) {
		return Location{}
	}
	return p.handle.Value()
}

// Equal reports whether both have the same Location.
func (p Place) Equal(other Place) bool { return p == other }

// MarshalJSON encodes the Location.
func (p Place) MarshalJSON() ([]byte, error) { return json.Marshal(p.Location()) }

// UnmarshalJSON is the inverse of MarshalJSON.
func (p *Place) UnmarshalJSON(text []byte) error {
	var l Location
	err := json.Unmarshal(text, &l)
	*p = NewPlace(l)
	return err
}

// HostKey returns the key of a host's name, or zero for "".
func HostKey(name string) Key {
	if name == "" {
		return 0
	}
	return StringKey(name)
}

// HostLocator returns a Locator with the owner of the pods on a host, while discovery is shared.
func HostLocator(host string) Locator {
	return Locator{Place: NewPlace(Location{Host: host, IsPod: true})}
}

// Labels that state the Location of a target. They take precedence over the labels of discoverers.
const (
	ZoneLabel    = "__meta_divvy_zone"
	HostLabel    = "__meta_divvy_host"
	PodHostLabel = "__meta_divvy_pod_host" // set by shared discovery; rules cannot change it
)

const podNodeLabel = "__meta_kubernetes_pod_node_name"

// The labels that name a zone and a host, by precedence.
var (
	zoneLabels = []string{
		ZoneLabel,
		"__meta_kubernetes_endpointslice_endpoint_zone",
		"__meta_kubernetes_node_label_topology_kubernetes_io_zone",
		"__meta_kubernetes_pod_label_topology_kubernetes_io_zone",
		"__meta_ec2_availability_zone",
		"__meta_ecs_availability_zone",
		"__meta_lightsail_availability_zone",
		"__meta_scaleway_instance_zone",
		gceZoneLabel,
	}
	hostLabels = []string{
		PodHostLabel,
		HostLabel,
		podNodeLabel,
		"__meta_kubernetes_endpointslice_endpoint_node_name",
		"__meta_kubernetes_endpoint_node_name",
		"__meta_kubernetes_node_name",
	}
)

// gceZoneLabel has a URL that ends in the name of the zone.
const gceZoneLabel = "__meta_gce_zone"

// MaxZone is the length of the longest name of a zone, in bytes. A longer one counts as none. A zone and a
// version of this length must fit into a node's 512 bytes of gossip metadata.
const MaxZone = 150

// FindLocation returns the Location that the labels of a target state. each is the method Range
// of these labels.
func FindLocation(each func(func(labels.Label))) (found Location) {
	// The labels that could still change the result.
	zones := zoneLabels
	hosts := hostLabels

	each(func(l labels.Label) {
		if l.Value == "" || !strings.HasPrefix(l.Name, model.MetaLabelPrefix) {
			return
		}

		if i := slices.Index(hosts, l.Name); i >= 0 {
			hosts = hosts[:i]
			found.Host = l.Value
			found.IsPod = l.Name == PodHostLabel || l.Name == podNodeLabel
		} else if i := slices.Index(zones, l.Name); i >= 0 {
			if l.Name == gceZoneLabel {
				l.Value = l.Value[strings.LastIndexByte(l.Value, '/')+1:]
			}
			if len(l.Value) <= MaxZone {
				zones = zones[:i]
				found.Zone = l.Value
			}
		}
	})
	return found
}

// PlaceOf returns the Place that the labels of a target state.
func PlaceOf(target labels.Labels) Place { return NewPlace(FindLocation(target.Range)) }

// SetLabels sets the labels from which FindLocation gets l.
func (l Location) SetLabels(b *labels.Builder) {
	b.Set(ZoneLabel, l.Zone)
	if l.IsPod {
		b.Set(PodHostLabel, l.Host)
	} else {
		b.Set(HostLabel, l.Host)
	}
}
