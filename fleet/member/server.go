package member

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// Routes among divvy nodes, beside those of the gossip.
const (
	messagePath     = "/api/v1/divvy/letter"
	lifelinePath    = "/api/v1/divvy/lifeline"
	maxMessageBytes = 4 << 20
)

var (
	// errStalled is the error of a node whose state is out of date after a pause.
	errStalled = errors.New("this node was paused and has not withdrawn yet")
	errEnded   = errors.New("this node has left the cluster")
	errBusy    = errors.New("too many requests at the same time")

	// errNoRoute means that the server does not have the routes of divvy nodes.
	errNoRoute = errors.New("peer returned 404: it is not a divvy node, or runs without --cluster.enabled")
)

// A rejectionError is the response of a peer that rejected a message.
type rejectionError struct{ status, text string }

// Error returns the status and the peer's reason.
func (r rejectionError) Error() string { return "peer returned " + r.status + ": " + r.text }

// newHTTPClient returns the client for requests to peers: HTTP/2, with pings that detect dead
// connections within four seconds.
func newHTTPClient(cfg Config) *http.Client {
	t := &http.Transport{
		DialContext:         cfg.Dial,
		TLSClientConfig:     cfg.TLS,
		TLSHandshakeTimeout: dialTimeout,
		IdleConnTimeout:     idleTimeout,
		Protocols:           new(http.Protocols),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second},
	}
	t.Protocols.SetHTTP2(true)
	t.Protocols.SetUnencryptedHTTP2(cfg.TLS == nil)
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// newRequest returns a signed request to a route of a peer, and its nonce.
func (n *Node) newRequest(ctx context.Context, addr, path string, body []byte) (r *http.Request, nonce string, err error) {
	scheme := "http://"
	if n.cfg.TLS != nil {
		scheme = "https://"
	}
	r, err = http.NewRequestWithContext(ctx, http.MethodPost, scheme+addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	return r, n.signer.signRequest(r, n.cfg.Cluster, body), nil
}

// Handler serves the routes of the cluster: gossip, messages, lifelines and queries.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", n.transport.Handler())
	mux.HandleFunc("POST "+messagePath, n.serveMessage)
	mux.HandleFunc("POST "+lifelinePath, n.serveLifeline)
	mux.HandleFunc("POST "+queryPath, n.serveQuery)
	return n.requireClientCert(mux)
}

// roundTrip sends a message and returns the response, after passing its entries and pulse to the
// roster.
func (n *Node) roundTrip(ctx context.Context, addr string, msg roster.Letter) (roster.Letter, error) {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	if n.isStalled() {
		return roster.Letter{}, errStalled
	}
	msg.Sender, msg.Instance = n.cfg.Name, n.self
	req, nonce, err := n.newRequest(ctx, addr, messagePath, roster.EncodeLetter(msg))
	if err != nil {
		return roster.Letter{}, err
	}
	sent := time.Now()
	resp, err := n.client.Do(req)
	if err != nil {
		return roster.Letter{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxMessageBytes))
	if err != nil {
		return roster.Letter{}, err
	}
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return roster.Letter{}, errNoRoute
	case resp.StatusCode != http.StatusOK:
		return roster.Letter{}, rejectionError{resp.Status, firstLine(b)}
	}
	if err := n.signer.verifyResponse(resp, n.cfg.Cluster, nonce, b); err != nil {
		return roster.Letter{}, err
	}
	reply, err := roster.DecodeLetter(b)
	if err == nil {
		rtt := time.Since(sent)
		n.update(func(now time.Time) {
			n.roster.Learn(now, reply.Entries...)
			n.roster.Compare(now, reply.Sender, reply.Pulse(), rtt)
		})
	}
	return reply, err
}

// admitRequest authenticates a request and returns the nonce of its signature, or writes an error
// response. A stalled node admits no request. A node that has left admits only messages, which
// serveMessage restricts further.
func (n *Node) admitRequest(w http.ResponseWriter, r *http.Request, body []byte) (nonce string, ok bool) {
	if cluster := r.Header.Get(clusterHeader); cluster != n.cfg.Cluster {
		n.rejectRequest(w, r, http.StatusConflict, fmt.Errorf("this is cluster %q, not %.100q", n.cfg.Cluster, cluster))
		return "", false
	}
	nonce, err := n.signer.verifyRequest(r, n.cfg.Cluster, body)
	switch {
	case err != nil:
		n.rejectRequest(w, r, http.StatusUnauthorized, err)
	case n.isStalled():
		n.rejectRequest(w, r, http.StatusServiceUnavailable, errStalled)
	case n.hasEnded() && r.URL.Path != messagePath:
		n.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
	default:
		n.recordRequest()
		return nonce, true
	}
	return "", false
}

// readBody reads the body of a request. It writes an error response if the body exceeds limit bytes
// or arrives too slowly.
func (n *Node) readBody(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, ok bool) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(messageTimeout))
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if err != nil {
		n.rejectRequest(w, r, http.StatusRequestEntityTooLarge, err)
		return nil, false
	}
	return body, true
}

// serveMessage serves the message route. A node that has left the cluster and is finishing its work
// accepts only probes and component messages.
func (n *Node) serveMessage(w http.ResponseWriter, r *http.Request) {
	select {
	case n.answering <- struct{}{}:
		defer func() { <-n.answering }()
	default:
		n.rejectRequest(w, r, http.StatusServiceUnavailable, errBusy)
		return
	}
	b, ok := n.readBody(w, r, maxMessageBytes)
	if !ok {
		return
	}
	nonce, ok := n.admitRequest(w, r, b)
	if !ok {
		return
	}
	msg, err := roster.DecodeLetter(b)
	if err != nil {
		n.rejectRequest(w, r, http.StatusBadRequest, err)
		return
	}
	if n.hasEnded() && msg.Kind != roster.Ask && msg.Kind != roster.Note {
		n.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
		return
	}
	reply := roster.EncodeLetter(n.handleMessage(r.Context(), msg))
	n.signer.signResponse(w, r, n.cfg.Cluster, nonce, reply)
	w.Write(reply)
}

// handleMessage processes a message and returns the response.
func (n *Node) handleMessage(ctx context.Context, msg roster.Letter) roster.Letter {
	reply := roster.Letter{Kind: msg.Kind, Sender: n.cfg.Name, Instance: n.self}
	switch msg.Kind {
	case roster.Send, roster.Sync:
		n.update(func(now time.Time) {
			n.roster.Heard(now, msg.Sender, msg.Instance)
			n.roster.Learn(now, msg.Entries...)
			if msg.Kind == roster.Sync {
				reply.Entries = n.roster.Entries()
			} else {
				reply.Entries = []roster.Entry{n.roster.Self()}
			}
			if n.roster.IsLarge() { // the next tick builds one View for many messages
				n.publishPulseLocked(now)
			} else {
				n.publishLocked(now)
			}
		})
	case roster.Ask:
		reply.Suspect, reply.SuspectInstance = msg.Suspect, msg.SuspectInstance
		reply.Reachable = n.probePeer(ctx, msg.Suspect, msg.SuspectInstance)
	case roster.Has:
		reply.Reachable = n.cfg.Has != nil && n.cfg.Has(msg.Component)
	case roster.Note:
		if n.cfg.OnMessage != nil {
			n.cfg.OnMessage(msg.Component, msg.Sender, msg.Note)
		}
	}
	p := n.currentPulse()
	reply.Clock, reply.Digest = p.Clock, p.Digest
	return reply
}

// AnyHas returns the components for which Config.Has is true on at least one peer that responds.
func (n *Node) AnyHas(ctx context.Context, components []string) []string {
	n.mu.Lock()
	peers := n.roster.Living(time.Now().Round(0))
	n.mu.Unlock()
	has := make([]atomic.Bool, len(components))
	var wg sync.WaitGroup
	for _, p := range peers {
		wg.Go(func() {
			for i, c := range components {
				if has[i].Load() {
					continue
				}
				reply, err := n.roundTrip(ctx, p.Addr, roster.Letter{Kind: roster.Has, Component: c})
				if err == nil && reply.Reachable {
					has[i].Store(true)
				}
			}
		})
	}
	wg.Wait()
	var list []string
	for i, c := range components {
		if has[i].Load() {
			list = append(list, c)
		}
	}
	return list
}

// probePeer reports whether an incarnation is reachable from this node.
func (n *Node) probePeer(ctx context.Context, name string, instance roster.Instance) bool {
	if name == n.cfg.Name && instance == n.self {
		return true
	}
	n.mu.Lock()
	addr, isIntact := n.roster.AddrOf(name, instance), n.roster.Hears(time.Now().Round(0), name, instance)
	n.mu.Unlock()
	if isIntact || addr == "" {
		return isIntact
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	reply, err := n.roundTrip(ctx, addr, roster.Letter{Kind: roster.Ask, Suspect: name, SuspectInstance: instance})
	return err == nil && reply.Instance == instance
}
