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
// node that is leaving, or that was paused and has not withdrawn yet, because a response describes
// only that node. A node responds with 421 to a query for another name, which may have had its
// address before.
const (
	recipientHeader  = "Divvy-Asked" // the name of the recipient, escaped as in a path
	queryPath        = "/api/v1/divvy/ask/"
	maxQueryBytes    = 1 << 20
	maxResponseBytes = 64 << 20 // before and after compression
	maxActiveQueries = 16       // queries that are served concurrently
	queryTimeout     = 10 * time.Second
)

// An Answer handles a query from the named node and returns the response. It may be called
// concurrently.
type Answer func(ctx context.Context, from string, query []byte) ([]byte, error)

// queryHandlers holds the handler for each kind of query.
type queryHandlers struct {
	mu     sync.Mutex
	byKind map[string]Answer

	once   sync.Once
	active chan struct{} // has an item for each query in progress
}

// slots returns active.
func (a *queryHandlers) slots() chan struct{} {
	a.once.Do(func() { a.active = make(chan struct{}, maxActiveQueries) })
	return a.active
}

// lookUp returns the handler for a kind of query, or nil.
func (a *queryHandlers) lookUp(kind string) Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKind[kind]
}

// Answer sets f as the handler for a kind of query.
func (n *Node) Answer(kind string, f Answer) {
	n.asks.mu.Lock()
	defer n.asks.mu.Unlock()
	if n.asks.byKind == nil {
		n.asks.byKind = map[string]Answer{}
	}
	n.asks.byKind[kind] = f
}

// Ask sends a query to another live node and returns the result of its Answer.
func (n *Node) Ask(ctx context.Context, node, kind string, query []byte) ([]byte, error) {
	addr := n.livingAddr(node)
	if addr == "" {
		return nil, fmt.Errorf("ask %s: it is not a living node of this cluster", node)
	}
	path := queryPath + url.PathEscape(kind) + "/" + url.PathEscape(n.cfg.Name)
	req, nonce, err := n.newRequest(ctx, addr, path, query)
	if err != nil {
		return nil, err
	}
	req.Header.Set(recipientHeader, url.PathEscape(node))
	req.Header.Set("Accept-Encoding", "gzip") // disables transparent decompression: the signature covers the compressed body
	resp, err := n.client.Do(req)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer resp.Body.Close()
	b, err := readAtMost(resp.Body, maxResponseBytes)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("peer returned %s: %s", resp.Status, firstLine(b))
	}
	if err := n.signer.verifyResponse(resp, n.cfg.Cluster, nonce, b); err != nil {
		return nil, err
	}
	return inflate(b, maxResponseBytes)
}

// livingAddr returns the address of a peer that has not departed, or "".
func (n *Node) livingAddr(name string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.LivingAddr(time.Now().Round(0), name)
}

// withoutURL unwraps a url.Error. The address is shown beside the error anyway.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// serveQuery passes a query to its handler.
func (n *Node) serveQuery(w http.ResponseWriter, r *http.Request) {
	query, ok := n.readBody(w, r, maxQueryBytes)
	if !ok {
		return
	}
	nonce, ok := n.admitQuery(w, r, query)
	if !ok {
		return
	}
	if recipient := r.Header.Get(recipientHeader); recipient != "" && recipient != url.PathEscape(n.cfg.Name) {
		n.rejectRequest(w, r, http.StatusMisdirectedRequest, fmt.Errorf("this is node %q", n.cfg.Name))
		return
	}
	kind, from, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, queryPath), "/")
	f := n.asks.lookUp(kind)
	if f == nil {
		http.Error(w, fmt.Sprintf("this version does not support queries of kind %.100q", kind), http.StatusNotFound)
		return
	}
	slots := n.asks.slots()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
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
	n.signer.signResponse(w, r, n.cfg.Cluster, nonce, body)
	_, _ = w.Write(body) // fails only if the client has gone
}

// admitQuery is like admitRequest, but also admits requests while this node is stalled or has left.
func (n *Node) admitQuery(w http.ResponseWriter, r *http.Request, query []byte) (nonce string, ok bool) {
	if cluster := r.Header.Get(clusterHeader); cluster != n.cfg.Cluster {
		n.rejectRequest(w, r, http.StatusConflict, fmt.Errorf("this is cluster %q, not %.100q", n.cfg.Cluster, cluster))
		return "", false
	}
	nonce, err := n.signer.verifyRequest(r, n.cfg.Cluster, query)
	if err != nil {
		n.rejectRequest(w, r, http.StatusUnauthorized, err)
		return "", false
	}
	n.recordRequest()
	return nonce, true
}

// readAtMost reads all of r, or fails if that is more than limit bytes.
func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("response is longer than %d bytes", limit)
	}
	return b, err
}
