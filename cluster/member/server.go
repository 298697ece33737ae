package member

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// Routes between divvy nodes. The gossip has its own.
const (
	messagePath  = "/api/v1/divvy/letter"
	lifelinePath = "/api/v1/divvy/lifeline"

	// maxMessageBytes must hold the entries of all nodes, or a payload that ends with a state of
	// handover.MaxState.
	maxMessageBytes = 4 << 20
)

var (
	// errStalled is the error of a node whose state is out of date after a pause.
	errStalled = errors.New("this node was paused and has not resumed yet")
	errEnded   = errors.New("this node has left the cluster")
	errBusy    = errors.New("too many requests at the same time")

	// errNoRoute means that the server does not have the routes of divvy nodes.
	errNoRoute = errors.New("peer returned 404: it is not a divvy node, or runs without --cluster.enabled")
)

// A peerServer authenticates and serves the requests of peers.
type peerServer struct {
	cfg      *Config
	state    *clusterState
	liveness *liveness
	counters *counters
	client   *peerClient // for probes on behalf of peers

	keys         *keyring
	rejections   rejectionTracker
	queries      queryHandlers
	messageSlots chan struct{} // has an item for each message in progress
	querySlots   chan struct{} // has an item for each query in progress
}

// newPeerServer returns a server with the same configuration, state and key as client.
func newPeerServer(client *peerClient, c *counters) *peerServer {
	return &peerServer{
		cfg:          client.cfg,
		state:        client.state,
		liveness:     client.liveness,
		counters:     c,
		client:       client,
		keys:         client.keys,
		messageSlots: make(chan struct{}, maxActiveMessages),
		querySlots:   make(chan struct{}, maxActiveQueries),
	}
}

// newHandler implements [Node.Handler].
func (s *peerServer) newHandler(gossipRoutes http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", gossipRoutes)
	mux.HandleFunc("POST "+messagePath, s.serveMessage)
	mux.HandleFunc("POST "+lifelinePath, s.serveLifeline)
	mux.HandleFunc("POST "+queryPath, s.serveQuery)
	return s.requireClientCert(mux)
}

// requireClientCert rejects the connections whose certificate is invalid.
func (s *peerServer) requireClientCert(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.verifyPeer(r); !listener.AdmitClient(w, r, listener.Peer, err == nil) {
			s.rejections.record(r.RemoteAddr, err, time.Now())
			s.rejectRequest(w, r, http.StatusForbidden, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// verifyPeer checks the certificate of a connection against the current time and authorities.
func (s *peerServer) verifyPeer(r *http.Request) error {
	if s.cfg.CurrentCAs != nil {
		return verifyClientCert(r, s.cfg.CurrentCAs())
	}
	return verifyClientCert(r, s.cfg.PeerCAs)
}

// rejectRequest writes an error response, and counts and logs it.
func (s *peerServer) rejectRequest(w http.ResponseWriter, r *http.Request, status int, reason error) {
	s.counters.rejected.WithLabelValues(http.StatusText(status)).Inc()
	s.cfg.Log.Debug("request to a cluster route rejected", "from", r.RemoteAddr, "path", r.URL.Path, "err", reason)
	http.Error(w, reason.Error(), status)
}

// admitRequest authenticates a request and returns its signature, or writes an error
// response. A stalled node admits no request. A node that has left admits only messages, which
// serveMessage restricts further.
func (s *peerServer) admitRequest(w http.ResponseWriter, r *http.Request, body []byte) (sig signature, ok bool) {
	if cluster := r.Header.Get(clusterHeader); cluster != s.cfg.Cluster {
		s.rejectRequest(w, r, http.StatusConflict, fmt.Errorf("this is cluster %q, not %.100q", s.cfg.Cluster, cluster))
		return signature{}, false
	}

	sig, err := s.keys.verifyRequest(r, s.cfg.Cluster, body)
	switch {
	case err != nil:
		s.rejections.record(r.RemoteAddr, err, time.Now())
		s.rejectRequest(w, r, http.StatusUnauthorized, err)
	case s.liveness.isStalled():
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errStalled)
	case s.liveness.hasEnded() && r.URL.Path != messagePath:
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
	default:
		s.state.recordRequest()
		return sig, true
	}
	return signature{}, false
}

// readBody reads the body of a request. It writes an error response if the body exceeds limit bytes
// or arrives too slowly.
func (s *peerServer) readBody(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, ok bool) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(messageTimeout))

	// A reused buffer leaves less garbage than a growing one, and trusts no announced length.
	buf := bodyBuffers.Get().(*bytes.Buffer)
	defer bodyBuffers.Put(buf)
	buf.Reset()

	if _, err := buf.ReadFrom(http.MaxBytesReader(w, r.Body, limit)); err != nil {
		s.rejectRequest(w, r, http.StatusRequestEntityTooLarge, err)
		return nil, false
	}
	return bytes.Clone(buf.Bytes()), true
}

var bodyBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// serveMessage serves the message route. A node that has left the cluster and is finishing its work
// accepts only probes and component messages.
func (s *peerServer) serveMessage(w http.ResponseWriter, r *http.Request) {
	select {
	case s.messageSlots <- struct{}{}:
		defer func() { <-s.messageSlots }()
	default:
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errBusy)
		return
	}

	b, ok := s.readBody(w, r, maxMessageBytes)
	if !ok {
		return
	}
	sig, ok := s.admitRequest(w, r, b)
	if !ok {
		return
	}

	msg, err := roster.DecodeMessage(b)
	if err != nil {
		s.rejectRequest(w, r, http.StatusBadRequest, err)
		return
	}
	if s.liveness.hasEnded() && msg.Kind != roster.Ask && msg.Kind != roster.Note {
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
		return
	}

	reply := roster.EncodeMessage(s.handleMessage(r.Context(), msg))
	sig.signResponse(w, r, s.cfg.Cluster, sig.nonce, reply)
	w.Write(reply)
}

// handleMessage processes a message and returns the response.
func (s *peerServer) handleMessage(ctx context.Context, msg roster.Message) roster.Message {
	reply := roster.Message{Kind: msg.Kind, Sender: s.cfg.Name, Instance: s.state.self}
	switch msg.Kind {
	case roster.Send, roster.Sync:
		reply.Entries = s.state.mergeEntries(msg)
	case roster.Ask:
		reply.Suspect = msg.Suspect
		reply.SuspectInstance = msg.SuspectInstance
		reply.Reachable = s.client.probePeer(ctx, msg.Suspect, msg.SuspectInstance)
	case roster.Has:
		reply.Reachable = s.cfg.Has != nil && s.cfg.Has(msg.Component)
	case roster.Note:
		if s.cfg.OnMessage != nil {
			s.cfg.OnMessage(msg.Component, msg.Sender, msg.Note)
		}
	}

	p := s.state.currentPulse()
	reply.Clock = p.Clock
	reply.Digest = p.Digest
	reply.IsStarved = p.IsStarved
	return reply
}
