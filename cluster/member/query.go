package member

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// A query is a request from a subsystem to the same subsystem on another node. It is not part of
// the membership protocol.
//
//	POST /api/v1/divvy/ask/<kind>/<sender>      body: the query
//	200                                         body: the response, in gzip format
//
// Queries are encrypted and authenticated like messages. Unlike messages, they are also served by a
// node that is leaving, or that was paused and has not resumed yet, because a response describes
// only that node. A node responds with 421 to a query for another name, which may have had its
// address before.
const (
	recipientHeader = "Divvy-Asked" // the name of the recipient, escaped as in a path
	queryRoute      = "ask/"

	// These limits bound the memory and time that peers can occupy. The handover of backlogs and aggregation
	// size their requests by maxQueryBytes, so it must not shrink.
	maxQueryBytes    = 1 << 20
	maxResponseBytes = 64 << 20 // before and after compression
	maxActiveQueries = 16       // queries that are served concurrently
	queryTimeout     = 10 * time.Second
)

// ErrUnknownKind matches the error of Ask if the version of the peer has no such queries.
var ErrUnknownKind = errors.New("the peer does not support this kind of query")

type unknownKindError struct{ rejectionError }

// Is matches ErrUnknownKind.
func (unknownKindError) Is(target error) bool { return target == ErrUnknownKind }

// An Answer handles a query from the named node and returns the response. It may be called
// concurrently.
type Answer func(ctx context.Context, from string, query []byte) ([]byte, error)

// queryHandlers holds the handler for each kind of query.
type queryHandlers struct {
	mu     sync.Mutex
	byKind map[string]Answer
}

// setHandler sets the handler for a kind of query.
func (h *queryHandlers) setHandler(kind string, f Answer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKind == nil {
		h.byKind = map[string]Answer{}
	}
	h.byKind[kind] = f
}

// lookUp returns the handler for a kind of query, or nil.
func (h *queryHandlers) lookUp(kind string) Answer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byKind[kind]
}

// Answer sets f as the handler for a kind of query.
func (n *Node) Answer(kind string, f Answer) { n.server.queries.setHandler(kind, f) }

// Ask sends a query to another live node and returns the result of its Answer.
func (n *Node) Ask(ctx context.Context, node, kind string, query []byte) ([]byte, error) {
	return n.client.sendQuery(ctx, node, kind, query)
}

// serveQuery passes a query to its handler.
func (s *peerServer) serveQuery(w http.ResponseWriter, r *http.Request) {
	query, ok := s.admitRequest(w, r, maxQueryBytes)
	if !ok {
		return
	}
	s.state.recordRequest()

	recipient := r.Header.Get(recipientHeader)
	if recipient != "" && recipient != url.PathEscape(s.cfg.Name) {
		s.rejectRequest(w, r, http.StatusMisdirectedRequest, fmt.Errorf("this is node %q", s.cfg.Name))
		return
	}

	kind, from := parseQueryPath(r.URL.Path)
	f := s.queries.lookUp(kind)
	if f == nil {
		query.respond(w, http.StatusNotFound, fmt.Appendf(nil, "this version does not support queries of kind %.100q", kind))
		return
	}

	select {
	case s.querySlots <- struct{}{}:
		defer func() { <-s.querySlots }()
	case <-r.Context().Done():
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), queryTimeout)
	defer cancel()
	response, err := f(ctx, from, query.body)
	if err != nil {
		query.respond(w, http.StatusUnprocessableEntity, []byte(err.Error()))
		return
	}
	query.respond(w, http.StatusOK, deflate(response))
}

// parseQueryPath returns the kind and the sender of a query.
func parseQueryPath(path string) (kind, from string) {
	_, rest, _ := strings.Cut(path, "/"+queryRoute)
	kind, from, _ = strings.Cut(rest, "/")
	return kind, from
}

// sendQuery implements [Node.Ask].
func (c *peerClient) sendQuery(ctx context.Context, node, kind string, query []byte) ([]byte, error) {
	addr := c.state.livingAddr(node)
	if addr == "" {
		return nil, fmt.Errorf("ask %s: it is not a living node of this cluster", node)
	}

	x, err := c.start(ctx, peerCall{
		secret:    c.keys.primary(),
		addr:      addr,
		recipient: node,
		route:     queryRoute + url.PathEscape(kind) + "/" + url.PathEscape(c.cfg.Name),
		body:      query,
	})
	if err != nil {
		return nil, withoutURL(err)
	}

	response, err := x.readContent(maxResponseBytes)
	if rejection, ok := errors.AsType[rejectionError](err); ok && rejection.status == http.StatusNotFound {
		return nil, unknownKindError{rejection}
	}
	if err != nil {
		return nil, err
	}
	return inflate(response, maxResponseBytes)
}
