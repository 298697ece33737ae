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

// Questions between nodes, apart from the membership's own: what one part of
// the program asks the same part of it on another node.
//
//	POST /api/v1/divvy/ask/<kind>/<sender>      body: the question
//	200, gzip                                   body: the answer
//
// They are sealed and admitted like letters, with one difference: a node that
// is leaving, or that was stopped and has not withdrawn yet, answers as well.
// It only tells of itself. A node that lives where another one did, under another
// name, answers 421: it is not the one that is meant.
const (
	recipientHeader  = "Divvy-Asked" // the name of the node that is meant, escaped as in a path
	queryPath        = "/api/v1/divvy/ask/"
	maxQueryBytes    = 1 << 20  // bytes of a question
	maxResponseBytes = 64 << 20 // bytes of an answer, before and after compression
	maxActiveQueries = 16       // questions that are answered at the same time
	queryTimeout     = 10 * time.Second
)

// An Answer is what a node answers to a question of the node from. It may be
// called by several goroutines at the same time.
type Answer func(ctx context.Context, from string, query []byte) ([]byte, error)

// queryHandlers is what a node can be asked.
type queryHandlers struct {
	mu     sync.Mutex
	byKind map[string]Answer // by kind

	once   sync.Once
	active chan struct{} // has an item for each question that is answered
}

// slots returns active.
func (a *queryHandlers) slots() chan struct{} {
	a.once.Do(func() { a.active = make(chan struct{}, maxActiveQueries) })
	return a.active
}

// lookUp returns who answers questions of a kind, or nil.
func (a *queryHandlers) lookUp(kind string) Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKind[kind]
}

// Answer lets f answer the questions of a kind from now on.
func (n *Node) Answer(kind string, f Answer) {
	n.asks.mu.Lock()
	defer n.asks.mu.Unlock()
	if n.asks.byKind == nil {
		n.asks.byKind = map[string]Answer{}
	}
	n.asks.byKind[kind] = f
}

// Ask asks another living node a question of a kind, and returns what its
// Answer says, or why it said nothing.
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
	req.Header.Set("Accept-Encoding", "gzip") // and the client lets it as it is: the seal is on that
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
		return nil, fmt.Errorf("answers %s: %s", resp.Status, firstLine(b))
	}
	if err := n.signer.verifyResponse(resp, n.cfg.Cluster, nonce, b); err != nil {
		return nil, err
	}
	return inflate(b, maxResponseBytes)
}

// livingAddr returns where a node answers that has not been found dead, or "".
func (n *Node) livingAddr(name string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.LivingAddr(time.Now().Round(0), name)
}

// withoutURL returns what the client met, without the address that people see
// beside it anyway.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// serveQuery answers a question.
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
		http.Error(w, fmt.Sprintf("this version answers no questions about %.100q", kind), http.StatusNotFound)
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
	_, _ = w.Write(body) // a node that has left does not hear of it
}

// admitQuery is admit for questions: see above.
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
		err = fmt.Errorf("answer is longer than %d bytes", limit)
	}
	return b, err
}
