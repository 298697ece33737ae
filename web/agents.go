package web

import (
	"net/http"

	"github.com/divvy-collector/divvy/fleet/hosts"
)

// SummaryPath is where an agent serves its hosts.Summary, also to restricted clients.
const SummaryPath = fleetAPI + "summary"

// isAgent reports whether this node is part of a larger installation, but of no cluster.
func (s *Server) isAgent() bool { return s.cfg.Node == nil && s.cfg.ScopeNote != "" }

// fleetStatus adds the agents only on request, because that takes a request to each host.
func (s *Server) fleetStatus(r *http.Request) (any, error) {
	f := s.cfg.Fleet.Fleet(r.Context())
	if s.cfg.PollAgents != nil && r.FormValue("agents") == "true" {
		f.Agents = s.cfg.PollAgents(r.Context())
		f.Assessment = f.Assess()
	}
	return f, nil
}

func (s *Server) fleetSummary(r *http.Request) (any, error) {
	return hosts.Summarise(s.cfg.Fleet.Fleet(r.Context())), nil
}
