// Package profiles defines the types of the profiles pipeline: Profile, and Sink, the interface
// between its components.
//
//	scrape, receive ─► relabel ─► push ─► queue.Queue ─► HTTP
//
// The pipeline does not decode a profile: it is bytes with labels, and rules apply only to the
// labels. The server interprets some labels: __name__ is the profile type, such as process_cpu or
// memory; service_name is the profiled service; __delta__ is "false" if the values are already
// deltas, so that the server must not compute them.
//
// Invariant: the caller may reuse the bytes of a profile as soon as Append has returned.
//
// Invariant: this package starts no goroutines.
package profiles

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// Names of the labels that components or servers interpret.
const (
	LabelName    = "__name__"       // profile type
	LabelService = "service_name"   // profiled service
	LabelDelta   = "__delta__"      // "false": the server must not compute deltas
	LabelSession = "__session_id__" // identifies the profiled process
)

// ErrLabels is returned for a profile whose labels no server would accept. A retry cannot succeed.
var ErrLabels = errors.New("invalid labels")

// A Profile is the profiling data of one series at one point in time.
type Profile struct {
	// Labels identify the series. No label is empty.
	Labels telemetry.Labels

	// Raw is a pprof profile, optionally compressed with gzip. If Ingest is set, Ingest determines
	// the format. Raw must not be modified.
	Raw []byte

	// ID is the sender's identifier for this profile. It may be empty.
	ID string

	// At is when the profile ended or arrived; zero: now.
	At time.Time

	// Ingest is set if the profile arrived through the legacy API, POST /ingest, and must be
	// forwarded through the same API. Raw is then the request body.
	Ingest *Ingest
}

// Ingest holds the metadata of a request to /ingest. It must not be modified.
type Ingest struct {
	// Query holds the parameters: format, from, until, sampleRate, spyName, units, aggregationType
	// and any others that the sender set. The name parameter, which encodes the labels, is rebuilt
	// from Profile.Labels for sending.
	Query url.Values

	ContentType []string // values of that header
}

// A Sink accepts profiles. It is safe for concurrent use. Sinks are compared by identity.
type Sink interface {
	// Append returns nil once the sink is responsible for all of list; it counts any profile that
	// it later fails to deliver. An error means that some profiles were not accepted, and a retry
	// may duplicate the others. The sink retains neither list nor the bytes in it.
	Append(ctx context.Context, list []Profile) error
}

// Fanout returns a sink that appends to each of sinks. If some sinks fail, the others still receive
// the profiles, and the errors are joined. With no sinks, profiles are dropped.
func Fanout(sinks []Sink) Sink {
	if len(sinks) == 1 {
		return sinks[0]
	}
	return &fanout{sinks: slices.Clone(sinks)}
}

type fanout struct{ sinks []Sink }

// Append appends to the sinks sequentially: each one only writes to disk, directly or through
// another sink.
func (f *fanout) Append(ctx context.Context, list []Profile) error {
	var errs []error
	for i, s := range f.sinks {
		if err := s.Append(ctx, list); err != nil {
			errs = append(errs, fmt.Errorf("append to receiver %d: %w", i+1, err))
		}
	}
	return errors.Join(errs...)
}
