package owner

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Digest hashes all inputs of ownership from t on: Views with equal digests name the same owner for
// every slot at or after t. KnowsFetchKeys is omitted, and places are included only if they apply
// at t, because peers of 0.6.0 must compute the same digest.
func (v View) Digest(t time.Time) uint64 {
	var sum xxhash.Digest
	sum.Reset()
	var b []byte

	rules := v.Rules(t)
	isLocal := rules.locality != LocalityOff

	for _, m := range v.members {
		if !m.Until.IsZero() && !t.Before(m.Until) {
			continue
		}

		b = append(append(b[:0], m.Name...), 0xFF)
		b = appendInstant(b, m.From, t)
		b = appendInstant(b, m.Until, t)
		if m.Foreign {
			b = append(b, 0xFF)
		}
		if isLocal {
			b = append(append(b, m.Zone...), 0xFF)
			b = binary.BigEndian.AppendUint64(b, uint64(m.Host))
		}
		sum.Write(b)
	}

	for _, l := range v.loans {
		hasEnded := !l.Until.IsZero() && !t.Before(l.Until)
		isForIgnoredZone := l.Zone != "" && !isLocal
		if l.nameIndex < 0 || isForIgnoredZone || hasEnded {
			continue
		}

		b = binary.BigEndian.AppendUint64(b[:0], uint64(l.At))
		b = append(append(b, l.Holder...), 0xFF)
		b = appendInstant(b, l.From, t)
		b = appendInstant(b, l.Until, t)
		sum.Write(append(b, l.Zone...))
	}

	if isLocal {
		b = append(b[:0], byte(rules.locality))
		b = binary.BigEndian.AppendUint64(b, uint64(rules.topology))
		sum.Write(b)
	}
	if rules.sharing && v.hasServingMember(t, "") {
		sum.WriteString("sharing")
	}

	if v.quorum.Size > 1 {
		b = binary.BigEndian.AppendUint64(b[:0], uint64(v.quorum.Size))
		b = binary.BigEndian.AppendUint64(b, uint64(v.quorum.Timeout))
		if since, below := v.findBelowSince(t); below && v.quorum.Timeout > 0 {
			b = binary.BigEndian.AppendUint64(b, uint64(since.UnixMilli()))
		}
		sum.Write(b)
	}

	return sum.Sum64()
}

// appendInstant appends effectiveTime if it is after t, and zero otherwise.
func appendInstant(b []byte, effectiveTime, t time.Time) []byte {
	if !effectiveTime.After(t) {
		return binary.BigEndian.AppendUint64(b, 0)
	}
	return binary.BigEndian.AppendUint64(b, uint64(effectiveTime.UnixMilli()))
}

// Quorum returns the argument of WithQuorum.
func (v View) Quorum() Quorum { return v.quorum }

// A SetDigest is an order-independent hash of a set of keys. Different sets collide with a
// probability of 1 in 2^64. The zero SetDigest is that of the empty set.
type SetDigest uint64

// Add returns the digest of the set with one more key.
func (d SetDigest) Add(key Key) SetDigest {
	// Mix the key first, because plain sums collide for sets such as {0, 3} and {1, 2}.
	x := uint64(key) + 0x9E3779B97F4A7C15
	x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
	x = (x ^ x>>27) * 0x94D049BB133111EB
	return d + SetDigest(x^x>>31)
}
