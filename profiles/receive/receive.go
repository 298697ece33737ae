// Package receive accepts pushed profiles. It serves the Pyroscope push API, over the Connect and
// gRPC protocols, and the legacy POST /ingest.
//
//	POST /push.v1.PusherService/Push ─► decode ─► profiles ─┐
//	POST /ingest?name=app{tag=value} ─► body as it is ──────┴─► Sink
//
// The response is sent once the sink has accepted the whole request. A request to /ingest is
// forwarded as it is, including its parameters; only its labels may change.
//
// Invariant: no part of a request stays in memory after the response.
//
// Invariant: a decompressed request is at most maxBody bytes.
package receive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect"
	"github.com/grafana/pyroscope/api/model/labelset"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Paths that a Receiver serves.
const (
	PathPush   = "/push.v1.PusherService/Push"
	PathIngest = "/ingest"
)

// maxBody is the maximum size of a decompressed request, in bytes.
const maxBody = 64 << 20

// Config configures a Receiver.
type Config struct {
	Next profiles.Sink // nil: profiles are dropped
	Log  *slog.Logger  // nil: no logging; Update ignores it

	// Live receives a line for each profile, and Flow counts the profiles. Both may be nil; Update
	// ignores them.
	Live *live.Feed
	Flow *live.Flow

	Memory *memory.Account // admits requests; may be nil; Update ignores it
}

// A Receiver is an http.Handler.
type Receiver struct {
	mux    *http.ServeMux
	log    *slog.Logger
	live   *live.Feed
	flow   *live.Flow
	memory *memory.Account
	next   atomic.Pointer[profiles.Sink]
}

// New returns a Receiver.
func New(cfg Config) *Receiver {
	r := &Receiver{mux: http.NewServeMux(), log: cfg.Log, live: cfg.Live, flow: cfg.Flow, memory: cfg.Memory}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	r.Update(cfg)

	push := connect.NewUnaryHandler(PathPush, r.handlePush,
		connect.WithReadMaxBytes(maxBody),
		connect.WithCodec(rawCodec{protoCodec{}, pushSizes.Estimate}),
		connect.WithCodec(rawCodec{jsonCodec{}, decodesize.EstimateJSON}))
	r.mux.Handle(PathPush, r.reserveBody(push))
	r.mux.HandleFunc("POST "+PathIngest, r.handleIngest)
	return r
}

// Update replaces the next sink.
func (r *Receiver) Update(cfg Config) {
	next := cfg.Next
	if next == nil {
		next = profiles.Fanout(nil)
	}
	r.next.Store(&next)
}

// ServeHTTP implements http.Handler.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) { r.mux.ServeHTTP(w, req) }

// forwardProfiles appends the profiles of one request to the next sink.
func (r *Receiver) forwardProfiles(ctx context.Context, list []profiles.Profile) error {
	err := (*r.next.Load()).Append(ctx, list)
	r.flow.AddForwarded(accounting.Profiles, len(list), err)
	if err != nil {
		r.log.Warn("cannot forward pushed profiles", "profiles", len(list), "err", err)
		return err
	}

	for _, p := range list {
		r.live.Publish(func() string { return fmt.Sprintf("profile: labels=%s, bytes=%d", p.Labels, len(p.Raw)) })
	}
	return nil
}

// handlePush serves a request to the push API.
func (r *Receiver) handlePush(ctx context.Context, req *connect.Request[rawRequest]) (*connect.Response[pushResponse], error) {
	decoded, err := req.Msg.decode(ctx)
	if err != nil {
		return nil, convertError(err)
	}

	list, skipped, invalid := decoded.toProfiles(time.Now())
	if len(list) == 0 {
		return nil, connect.NewError(connect.CodeInvalidArgument, invalid)
	}

	if err := reserveLabels(ctx, list); err != nil {
		return nil, convertError(err)
	}

	if err := r.forwardProfiles(ctx, list); err != nil {
		code := connect.CodeInternal
		if errors.Is(err, profiles.ErrLabels) {
			code = connect.CodeInvalidArgument
		}
		return nil, connect.NewError(code, err)
	}

	if invalid != nil {
		r.flow.Ledger().AddFailed(accounting.Profiles, skipped, accounting.Failure{Error: invalid.Error(), Status: accounting.InvalidInput})
		return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("%w; the valid profiles were accepted", invalid))
	}
	return connect.NewResponse(&pushResponse{}), nil
}

// handleIngest serves a request to /ingest.
func (r *Receiver) handleIngest(w http.ResponseWriter, req *http.Request) {
	reserved := r.memory.ReserveForRequest()
	defer reserved.Release()

	body, err := readBody(w, req, &reserved)
	if err == nil {
		err = reserved.Grow(len(body)) // the record for the queue
	}
	if err != nil {
		code, _ := chooseCodes(err)
		http.Error(w, err.Error(), code)
		return
	}

	query := req.URL.Query()
	lset, err := parseName(query.Get("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	err = r.forwardProfiles(req.Context(), []profiles.Profile{{
		Labels: withService(lset),
		Raw:    body,
		At:     time.Now(),
		Ingest: &profiles.Ingest{Query: query, ContentType: req.Header.Values("Content-Type")},
	}})
	switch {
	case errors.Is(err, profiles.ErrLabels):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// parseName returns the labels in the name parameter, as in app{tag=value,…}. It works like
// labelset.Parse, but accepts UTF-8 names and leaves their validation to the server.
func parseName(name string) (telemetry.Labels, error) {
	none := labels.EmptyLabels()
	app, rest, _ := strings.Cut(name, "{")
	app = strings.TrimSpace(app)
	switch {
	case app == "":
		return none, errors.New("give the application in the parameter name, as in name=app{tag=value}")
	case !utf8.ValidString(name):
		return none, fmt.Errorf("parse parameter name: %q is not valid UTF-8", name)
	}

	for _, c := range app {
		if c < utf8.RuneSelf && !labelset.IsServiceNameRuneAllowed(c) {
			return none, fmt.Errorf("parse parameter name: the application %q must not have %q in its name", app, c)
		}
	}

	set := map[string]string{profiles.LabelName: app}
	for {
		equals := strings.IndexAny(rest, "=}")
		if equals < 0 || rest[equals] == '}' {
			return labels.FromMap(set), nil
		}

		label := strings.TrimSpace(rest[:equals])
		after := rest[equals+1:]
		end := strings.IndexAny(after, ",}")
		if end < 0 {
			return labels.FromMap(set), nil // truncated: the last label is omitted
		}
		if label == "" {
			return none, fmt.Errorf("parse parameter name: a label of %q has no name", name)
		}

		set[label] = strings.TrimSpace(after[:end])
		rest = after[end+1:]
	}
}

// withService returns lset with a service_name label. If the label is missing, it is set to
// __name__, which senders use for the service. Otherwise __name__ is copied to app_name.
func withService(lset telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(lset)
	name := lset.Get(profiles.LabelName)
	if lset.Has(profiles.LabelService) {
		b.Set("app_name", name)
	} else {
		b.Set(profiles.LabelService, name)
	}
	return b.Labels()
}
