// Package duplicates finds the unshared targets whose series several nodes send to the same receiver.
//
// Equal targets do not imply equal series, because later rules, external labels and endpoints may differ
// between nodes. One series of each target is therefore followed to the writers, and hashed there.
//
// Limitation: only components with the same ID are compared.
package duplicates

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Receiver identifies a server and a tenant. The zero value stands for a pipeline that cannot be
// followed to its end.
type Receiver struct {
	Hash       uint64 `json:"hash,string"`
	IsLoopback bool   `json:"loopback,omitempty"` // it is another server on each host
}

// NewReceiver returns the Receiver of an endpoint. Any header or parameter may select a tenant or add a label.
func NewReceiver(rawURL string, headers map[string]string, username string) Receiver {
	return Receiver{
		Hash:       xxhash.Sum64(fmt.Appendf(nil, "%q %q %q", rawURL, headers, username)),
		IsLoopback: IsLoopback(rawURL),
	}
}

// IsLoopback reports whether a URL denotes the host that uses it.
func IsLoopback(rawURL string) bool {
	u, err := url.Parse(rawURL)
	if err != nil {
		return false
	}

	if ip, err := netip.ParseAddr(u.Hostname()); err == nil {
		return ip.IsLoopback() || ip.IsUnspecified()
	}
	return u.Hostname() == "" || strings.EqualFold(u.Hostname(), "localhost")
}

// A Fingerprint identifies a series at a receiver.
type Fingerprint struct {
	Receiver Receiver
	Series   uint64 // hash of the final labels
}

// A Writer is a sink that sends series to receivers.
type Writer interface {
	// ListFingerprints returns a fingerprint for each endpoint that gets the series h.
	ListFingerprints(h telemetry.Handle) []Fingerprint
}

// Trace returns the fingerprints of a series whose handle is held. A branch that does not end in a Writer
// gives the zero Fingerprint.
func Trace(sink telemetry.Sink, h telemetry.Handle) (list []Fingerprint) {
	if h == telemetry.Dropped {
		return nil
	}

	switch sink := sink.(type) {
	case Writer:
		return sink.ListFingerprints(h)
	case telemetry.RenameRouter:
		isRouted := sink.Route(h, func(next telemetry.Sink, h telemetry.Handle) { list = append(list, Trace(next, h)...) })
		if isRouted {
			return list
		}
	}
	return []Fingerprint{{}}
}

// A Recorder collects the fingerprints of a profile, which has no handle to trace. It is not safe for
// concurrent use.
type Recorder struct{ List []Fingerprint }

type recorderKey struct{}

// WithRecorder returns a context in which writers add to r.
func WithRecorder(ctx context.Context, r *Recorder) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// FindRecorder returns the Recorder of ctx, or nil.
func FindRecorder(ctx context.Context) *Recorder {
	r, _ := ctx.Value(recorderKey{}).(*Recorder)
	return r
}
