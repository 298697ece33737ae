package member

import (
	"context"
	"errors"
	"fmt"
	"io"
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
//	200, gzip                                   body: the response
//
// Queries are signed and authenticated like messages. Unlike messages, they are also served by a
// node that is leaving, or that was paused and has not resumed yet, because a response describes
// only that node. A node responds with 421 to a query for another name, which may have had its
// address before.
const (
	recipientHeader = "Divvy-Asked" // the name of the recipient, escaped as in a path
	queryPath       = "/api/v1/divvy/ask/"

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
	query, ok := s.readBody(w, r, maxQueryBytes)
	if !ok {
		return
	}
	sig, ok := s.admitQuery(w, r, query)
	if !ok {
		return
	}

	recipient := r.Header.Get(recipientHeader)
	if recipient != "" && recipient != url.PathEscape(s.cfg.Name) {
		s.rejectRequest(w, r, http.StatusMisdirectedRequest, fmt.Errorf("this is node %q", s.cfg.Name))
		return
	}

	kind, from, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, queryPath), "/")
	f := s.queries.lookUp(kind)
	if f == nil {
		http.Error(w, fmt.Sprintf("this version does not support queries of kind %.100q", kind), http.StatusNotFound)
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
	response, err := f(ctx, from, query)
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}

	body := deflate(response)
	w.Header().Set("Content-Encoding", "gzip")
	sig.signResponse(w, r, s.cfg.Cluster, sig.nonce, body)
	_, _ = w.Write(body) // fails only if the client has gone
}

// admitQuery is like admitRequest, but also admits requests while this node is stalled or has left.
func (s *peerServer) admitQuery(w http.ResponseWriter, r *http.Request, query []byte) (sig signature, ok bool) {
	if cluster := r.Header.Get(clusterHeader); cluster != s.cfg.Cluster {
		s.rejectRequest(w, r, http.StatusConflict, fmt.Errorf("this is cluster %q, not %.100q", s.cfg.Cluster, cluster))
		return signature{}, false
	}

	sig, err := s.keys.verifyRequest(r, s.cfg.Cluster, query)
	if err != nil {
		s.rejectRequest(w, r, http.StatusUnauthorized, err)
		return signature{}, false
	}

	s.state.recordRequest()
	return sig, true
}

// sendQuery implements [Node.Ask].
func (c *peerClient) sendQuery(ctx context.Context, node, kind string, query []byte) ([]byte, error) {
	addr := c.state.livingAddr(node)
	if addr == "" {
		return nil, fmt.Errorf("ask %s: it is not a living node of this cluster", node)
	}

	path := queryPath + url.PathEscape(kind) + "/" + url.PathEscape(c.cfg.Name)
	req, sig, err := c.newRequest(ctx, c.keys.primary(), addr+path, query)
	if err != nil {
		return nil, err
	}
	req.Header.Set(recipientHeader, url.PathEscape(node))
	// This disables transparent decompression: the signature covers the compressed body.
	req.Header.Set("Accept-Encoding", "gzip")

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer resp.Body.Close()

	b, err := readAtMost(resp.Body, maxResponseBytes)
	if err != nil {
		return nil, err
	}

	if resp.StatusCode == http.StatusNotFound {
		return nil, unknownKindError{rejectionError{resp.Status, firstLine(b)}}
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("peer returned %s: %s", resp.Status, firstLine(b))
	}
	if err := sig.verifyResponse(resp, c.cfg.Cluster, sig.nonce, b); err != nil {
		return nil, err
	}
	return inflate(b, maxResponseBytes)
}

// withoutURL unwraps a url.Error. The address is shown beside the error anyway.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// readAtMost reads all of r, or fails if that is more than limit bytes.
func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("response is longer than %d bytes", limit)
	}
	return b, err
}
