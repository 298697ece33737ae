// Package receive takes profiles that others push: by the push API of
// Pyroscope, over the protocols of connect and gRPC, and by the older POST
// /ingest.
//
//	POST /push.v1.PusherService/Push ─► decode ─► profiles ─┐
//	POST /ingest?name=app{tag=value} ─► body as it is ──────┴─► Sink
//
// A request is answered when the sink has taken everything in it. What /ingest
// is sent goes on as it came, its parameters included; only its labels may
// change on the way.
//
// Invariant: nothing of a request is kept in memory after its answer.
// Invariant: no request takes more than maxBody bytes, inflated.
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

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/decodesize"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Paths that a Receiver answers.
const (
	PathPush   = "/push.v1.PusherService/Push"
	PathIngest = "/ingest"
)

// maxBody is how large a request may be, in bytes, inflated.
const maxBody = 64 << 20

// Config says where profiles go.
type Config struct {
	Next profiles.Sink // nil: they are dropped
	Log  *slog.Logger  // nil: silence; Update ignores it

	// Live is told of the profiles that came, Flow how many did. Both may be nil;
	// Update ignores them.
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
	r.mux.Handle(PathPush, r.reserveBody(connect.NewUnaryHandler(PathPush, r.handlePush, connect.WithReadMaxBytes(maxBody),
		connect.WithCodec(rawCodec{protoCodec{}, pushSizes.Estimate}), connect.WithCodec(rawCodec{jsonCodec{}, decodesize.EstimateJSON}))))
	r.mux.HandleFunc("POST "+PathIngest, r.handleIngest)
	return r
}

// Update replaces where profiles go.
func (r *Receiver) Update(cfg Config) {
	next := cfg.Next
	if next == nil {
		next = profiles.Fanout(nil)
	}
	r.next.Store(&next)
}

// ServeHTTP takes a request.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) { r.mux.ServeHTTP(w, req) }

// forwardProfiles passes on what came in one request.
func (r *Receiver) forwardProfiles(ctx context.Context, list []profiles.Profile) error {
	err := (*r.next.Load()).Append(ctx, list)
	if r.flow.AddForwarded(accounting.Profiles, len(list), err); err != nil {
		r.log.Warn("cannot pass on profiles that were pushed", "profiles", len(list), "err", err)
		return err
	}
	for _, p := range list {
		r.live.Say(func() string { return fmt.Sprintf("profile: labels=%s, bytes=%d", p.Labels, len(p.Raw)) })
	}
	return nil
}

// handlePush answers a request of the push API.
func (r *Receiver) handlePush(ctx context.Context, req *connect.Request[rawRequest]) (*connect.Response[pushResponse], error) {
	decoded, err := req.Msg.decode(ctx)
	if err != nil {
		return nil, convertError(err)
	}
	list, err := decoded.toProfiles(time.Now())
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err := r.forwardProfiles(ctx, list); err != nil {
		code := connect.CodeInternal
		if errors.Is(err, profiles.ErrLabels) {
			code = connect.CodeInvalidArgument
		}
		return nil, connect.NewError(code, err)
	}
	return connect.NewResponse(&pushResponse{}), nil
}

// handleIngest answers a request to /ingest.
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
		Labels: withService(lset), Raw: body, At: time.Now(),
		Ingest: &profiles.Ingest{Query: query, ContentType: req.Header.Values("Content-Type")},
	}})
	switch {
	case errors.Is(err, profiles.ErrLabels):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// parseName returns the labels in the parameter name, as in app{tag=value,…}. It
// reads them as labelset.Parse does, but takes names in UTF-8: whether those are
// good is for the server to say.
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
		label, after := strings.TrimSpace(rest[:equals]), rest[equals+1:]
		end := strings.IndexAny(after, ",}")
		if end < 0 {
			return labels.FromMap(set), nil // it is cut short, and the last label left out
		}
		if label == "" {
			return none, fmt.Errorf("parse parameter name: a label of %q has no name", name)
		}
		set[label], rest = strings.TrimSpace(after[:end]), after[end+1:]
	}
}

// withService returns lset with the label service_name. Where there is none, the
// name is what senders call the service; else it is kept as app_name.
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
