package httpauth

import (
	"net/http"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/syncs"
)

// reconnectInterval is a usual lifetime of DNS records, and keeps handshakes rare.
const reconnectInterval = 5 * time.Minute

// NewPollingClient is like NewClient, but regularly closes its idle connections. A client that polls
// would otherwise keep one connection for ever, and never notice that the server's name has a new address.
func NewPollingClient(cfg config.HTTPClientConfig, name string, options ...config.HTTPClientOption) (*http.Client, error) {
	client, err := NewClient(cfg, name, options...)
	if err != nil {
		return nil, err
	}

	client.Transport = &reconnectingTransport{next: client.Transport}
	return client, nil
}

type reconnectingTransport struct {
	next   http.RoundTripper
	closed syncs.AtomicTime
}

func (t *reconnectingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.closed.StoreIfOlder(reconnectInterval) {
		t.CloseIdleConnections()
	}
	return t.next.RoundTrip(req)
}

func (t *reconnectingTransport) CloseIdleConnections() { closeIdleConnections(t.next) }
