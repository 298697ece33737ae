package account

import "time"

// A Stored is the Account of a queue as its endpoint saves it, for the endpoint that comes after it. Its JSON is
// a format on disk.
type Stored struct {
	Salt  string `json:"salt"`
	Offer *Offer `json:"offer"`

	IsNamed  bool     `json:"named,omitempty"`    // its key is a name, and not the hash of its URL
	Siblings []string `json:"siblings,omitempty"` // the keys of the endpoints that got the same data
	Former   string   `json:"former,omitempty"`   // the key that the queue has come from, until the settings have worked
}

// A Match says how well the settings of an endpoint match a stored queue. Greater is better.
type Match int

// The matches.
const (
	Foreign   Match = iota // the endpoint must not send the queue
	NewLogin               // the stored credentials were rejected; the others may be those of another account
	Unknown                // 0.6.0 has stored no Account
	Corrected              // the settings differ only in the URL, which has proved wrong
	Same
)

// Compare returns the Match of an endpoint of the given node. The rule is that for the peers of a stopping node.
func (s Stored) Compare(a Account, node string) Match {
	next := a.BuildOffer(node, s.Salt)
	next.ConfiguredAt = time.Now()

	permits := func(f Fault) bool {
		failing := Offer{Digests: s.Offer.Digests, Fault: f, IsStopping: true}
		return len(failing.ListConflicts(next)) == 0
	}

	switch {
	case permits(NoFault):
		return Same
	case !permits(s.Offer.Fault):
		return Foreign
	case permits(UnknownPath): // which permits only another URL
		return Corrected
	}
	return NewLogin
}
