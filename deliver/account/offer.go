package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
)

// An Offer describes the Account of a node to a peer. Its JSON is part of the format of handovers.
type Offer struct {
	Node    string   `json:"node"`
	Fault   Fault    `json:"fault,omitempty"` // of these settings
	Digests []digest `json:"digests"`

	IsStopping   bool      `json:"stopping,omitempty"`
	WorkedAt     time.Time `json:"worked_at,omitzero"` // when the receiver last accepted these settings
	ConfiguredAt time.Time `json:"-"`                  // when the node got them
}

// A digest is a Setting without its value.
type digest struct {
	Name      string `json:"name"`
	Class     Class  `json:"class"`
	Hash      string `json:"hash"`
	NamesNode bool   `json:"names_node,omitempty"`
}

// BuildOffer returns the Offer of the given node, and reads the files of a for it. Two Offers are
// comparable if they have the same salt, which should be random.
func (a Account) BuildOffer(node, salt string) *Offer {
	o := &Offer{Node: node}
	for _, s := range a {
		s = s.resolve()
		if s.Value == "" {
			continue
		}

		mac := hmac.New(sha256.New, []byte(salt))
		fmt.Fprintf(mac, "%q %q", strings.ToLower(s.Name), s.Value)
		o.Digests = append(o.Digests, digest{
			Name:      s.Name,
			Class:     s.Class,
			Hash:      fmt.Sprintf("%.12x", mac.Sum(nil)),
			NamesNode: s.MayNameNode && s.Value == node,
		})
	}
	return o
}

// ListConflicts returns the sorted names of the settings that keep the node of peer from sending the
// data of the node of o.
func (o *Offer) ListConflicts(peer *Offer) (names []string) {
	differences := slices.Concat(o.listMissingIn(peer), peer.listMissingIn(o))
	hasOtherHost := slices.ContainsFunc(differences, func(d digest) bool { return d.Class == Host })
	hasLogin := slices.ContainsFunc(o.Digests, func(d digest) bool { return d.Class == User || d.Class == Token })

	// Settings that fail too are no correction: a broken gateway may respond to all with 401 or 404. Nor are
	// those that were in use while these still worked.
	fault := o.Fault
	if peer.Fault != NoFault || o.WorkedAt.After(peer.ConfiguredAt) {
		fault = NoFault
	}

	// A running node can wait for its URL, whose fault may be an outage.
	mayMove := fault != NoFault && o.IsStopping
	hasResponse := fault == Denied || fault == UnknownPath

	mayDiffer := map[Class]bool{
		Host:  mayMove,
		Path:  mayMove && (hasResponse || hasOtherHost),
		Token: fault == Denied,
		User:  fault == Denied && !hasLogin,
	}
	for _, d := range differences {
		if !mayDiffer[d.Class] {
			names = append(names, d.Name)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// listMissingIn returns the settings of o that count, and that other lacks or has with another value.
func (o *Offer) listMissingIn(other *Offer) []digest {
	return slices.DeleteFunc(slices.Clone(o.Digests), func(d digest) bool {
		return d.NamesNode || slices.ContainsFunc(other.Digests, func(e digest) bool { return e.Hash == d.Hash })
	})
}
