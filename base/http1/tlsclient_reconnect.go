package http1

import (
	"net/http"
	"sync"
)

// Reconnecting returns a transport like template that opens new connections whenever generation changes, because a
// connection keeps the certificates of its handshake. The old ones finish their requests, and then close by the
// template's IdleConnTimeout. generation may be nil.
func Reconnecting(template *http.Transport, generation func() uint64) http.RoundTripper {
	if generation == nil {
		return template
	}
	return &reconnecting{template: template, generation: generation, transport: template.Clone()}
}

type reconnecting struct {
	template   *http.Transport
	generation func() uint64

	mu        sync.Mutex
	transport *http.Transport
	createdIn uint64 // the generation of transport
}

// RoundTrip implements http.RoundTripper.
func (t *reconnecting) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.current().RoundTrip(r)
}

// CloseIdleConnections serves the method of http.Client.
func (t *reconnecting) CloseIdleConnections() { t.current().CloseIdleConnections() }

func (t *reconnecting) current() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()

	if generation := t.generation(); generation != t.createdIn {
		t.transport = t.template.Clone()
		t.createdIn = generation
	}
	return t.transport
}
