package standaside

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Request is sent to a peer to get its Report. Both are encoded as JSON.
type Request struct {
	Probe []Target `json:"probe,omitempty"` // the targets to connect to
}

// A Target identifies a shared target on all nodes.
type Target struct {
	Component string    `json:"component"`
	Key       owner.Key `json:"key,string"`

	Witness string `json:"-"` // the only peer that is certain to list it; "": all do
}

// A Report is the state by which nodes compare themselves.
type Report struct {
	Config         string          `json:"config"`            // the hash of the configuration
	Lists          map[string]List `json:"lists,omitempty"`   // by component
	Failing        []string        `json:"failing,omitempty"` // the discovery components that are unhealthy
	Refresh        time.Duration   `json:"-"`                 // the longest refresh interval of the discovery components
	WasInterrupted bool            `json:"interrupted,omitempty"`
	Connected      int             `json:"connected,omitempty"` // the number of probes that succeeded
	ProbeErr       string          `json:"-"`                   // the error of one that failed
}

// A List summarises the shared targets of one component.
type List struct {
	Digest  owner.SetDigest `json:"digest,string"`
	Count   int             `json:"count"`
	Changed time.Time       `json:"changed"`
}
