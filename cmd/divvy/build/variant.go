// Package build describes this binary: its version, and the parts that it links.
package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/cluster/lookup"
	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Variant holds the parts in which the builds of divvy differ. The node and the commands import no
// large library themselves, so a binary links only those of its Variant.
type Variant struct {
	Kinds []component.Kind // the component types

	// PeerProviders are the providers of --cluster.discover-peers that package lookup lacks.
	PeerProviders map[string]lookup.Provider

	// ListEndpoints is lookup.Config.Endpoints in a pod. It may be nil.
	ListEndpoints func(context.Context, lookup.EndpointsKey) ([]string, error)

	// NewZoneWatcher returns the ZoneWatcher of a member of a cluster.
	NewZoneWatcher func(ZoneConfig) ZoneWatcher

	// WatchHosts is daemonset.WatchHosts. It may be nil.
	WatchHosts func(ctx context.Context, podSelector, hostSelector string, publish func([]status.Host, error))

	// RedirectLog replaces the global loggers of libraries.
	RedirectLog func(*slog.Logger)

	// ServeEditor runs the language server until its input ends.
	ServeEditor func(EditorConfig) error
}

// kindName matches the names that a configuration can use for a component type.
var kindName = regexp.MustCompile(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*)+$`)

// Validate returns an error for each component type whose name is invalid or repeated.
func (v Variant) Validate() error {
	var errs []error
	isListed := map[string]bool{}
	for _, k := range v.Kinds {
		switch {
		case isListed[k.Name]:
			errs = append(errs, fmt.Errorf("divvy.Main got the component type %q twice; rename or remove one", k.Name))
		case !kindName.MatchString(k.Name), strings.HasPrefix(k.Name, "import."):
			errs = append(errs, fmt.Errorf("divvy.Main got the invalid component name %q; join two or more identifiers "+
				"with dots, as in acme.source.orders, and do not begin with import", k.Name))
		}
		isListed[k.Name] = true
	}
	return errors.Join(errs...)
}

// A ZoneWatcher finds the zones of the Kubernetes nodes: see topology.Watcher.
type ZoneWatcher interface {
	Run(context.Context)
	Location() owner.Location
	IsSettled() bool
	IsDeleted(host owner.Key) bool
	Problem() error
}

// ZoneConfig configures a ZoneWatcher.
type ZoneConfig struct {
	Node     *member.Node
	Pipeline *pipeline.Pipeline // its components name the API server
	Location owner.Location     // from the flags
	Locality owner.Locality
	HostName string // of the machine or the pod
	IsInPod  bool
	Log      *slog.Logger
}

// EditorConfig configures the language server.
type EditorConfig struct {
	Language pipeline.Config
	Format   func(name string, text []byte) ([]byte, error)
	In       io.Reader
	Out      io.Writer
}
