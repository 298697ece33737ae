package fleet

import (
	"net"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// An Env is what all packages below fleet know about this node. Its functions return data from memory
// and must be safe for concurrent use. A nil function provides no data.
type Env struct {
	Self       string                 // this node's name in View
	View       *cell.Cell[owner.View] // determines the owner of each target
	Peers      func() []Peer          // all known incarnations of nodes
	ConfigHash func() string          // of the running configuration
	Registry   prometheus.Registerer  // nil: there are no metrics
	Now        func() time.Time       // wall clock; nil: time.Now
}

// WithDefaults returns e with a clock.
func (e Env) WithDefaults() Env {
	if e.Now == nil {
		e.Now = time.Now
	}
	return e
}

// ListPeers returns all known nodes, including this one and departed ones.
func (e *Env) ListPeers() []Peer {
	if e.Peers == nil {
		return nil
	}
	return e.Peers()
}

// ListLivePeers returns the other nodes that have not departed.
func (e *Env) ListLivePeers() []Peer {
	return slices.DeleteFunc(e.ListPeers(), func(peer Peer) bool { return peer.Self || peer.Gone })
}

// A Peer is the membership state of one incarnation of a node, which may be this one.
type Peer struct {
	Name      string
	Addr      string // host:port
	State     string // viewer, participant or terminating
	Instance  string // of its process
	Self      bool   // it is this process
	Foreign   bool   // it does not run divvy, so it cannot be polled
	Gone      bool   // it has departed
	Displaced bool   // another process has its name

	From, Until time.Time // the period in which it serves, as far as announced
	Down        bool      // it was found dead
	DownAt      time.Time // the end of its service, shortly before its last proof of life
	Aside       string    // the reason why it stands aside; "": it does not
	AsideAt     time.Time // the effective time of Aside

	// These fields are set by timeline.update.
	lastPhase  phase
	returnedAt time.Time // when it last turned out to be alive after a reported death
}

// MaxSmallPeers is the number of peers of a node in the largest small cluster.
const MaxSmallPeers = 15

// FindHost returns a name that is equal for the nodes at addresses of one host.
func FindHost(addr string) string {
	if duplicates.IsLoopback("//" + addr) {
		return "localhost"
	}

	host, _, _ := net.SplitHostPort(addr)
	return host
}
