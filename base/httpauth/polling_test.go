package httpauth

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/config"
)

func TestPollingClientConnectsEveryFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		inMemory := server.Client().Transport.(*http.Transport)

		var dials atomic.Int32
		dial := func(ctx context.Context, protocol, addr string) (net.Conn, error) {
			dials.Add(1)
			return inMemory.DialContext(ctx, protocol, addr)
		}
		client, err := NewPollingClient(config.HTTPClientConfig{BearerToken: "a"}, "test", config.WithDialContextFunc(dial))
		if err != nil {
			t.Fatal(err)
		}

		for range 14 {
			resp, err := client.Get("http://127.0.0.1")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			time.Sleep(time.Minute)
		}
		if got := dials.Load(); got != 3 {
			t.Errorf("got %d connections, want 3", got)
		}
	})
}
