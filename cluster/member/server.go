package member

import (
	"context"
	"errors"
	"net/http"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// Routes between divvy nodes, below plainBase or sealedBase. The gossip has its own.
const (
	messageRoute  = "letter"
	lifelineRoute = "lifeline"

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
	for _, base := range []string{plainBase, sealedBase} {
		mux.HandleFunc("POST "+base+messageRoute, s.serveMessage)
		mux.HandleFunc("POST "+base+lifelineRoute, s.serveLifeline)
		mux.HandleFunc("POST "+base+queryRoute, s.serveQuery)
	}
	return s.requireClientCert(mux)
}

// rejectRequest writes an error response, and counts and logs it.
func (s *peerServer) rejectRequest(w http.ResponseWriter, r *http.Request, status int, reason error) {
	s.counters.rejected.WithLabelValues(http.StatusText(status)).Inc()
	s.cfg.Log.Debug("request to a cluster route rejected", "from", r.RemoteAddr, "path", r.URL.Path, "err", reason)
	http.Error(w, reason.Error(), status)
}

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

	request, ok := s.admitRequest(w, r, maxMessageBytes)
	if !ok {
		return
	}
	if s.liveness.isStalled() {
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errStalled)
		return
	}

	msg, err := roster.DecodeMessage(request.body)
	if err != nil {
		s.rejectRequest(w, r, http.StatusBadRequest, err)
		return
	}
	if s.liveness.hasEnded() && msg.Kind != roster.Ask && msg.Kind != roster.Note {
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
		return
	}

	s.state.recordRequest()
	request.respond(w, http.StatusOK, roster.EncodeMessage(s.handleMessage(r.Context(), msg)))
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
