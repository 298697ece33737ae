package httpauth

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/internal/testkit/memnet"
)

func TestPollingClientConnectsEveryFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		socket := network.Listen("127.0.0.1:80")
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = server.Serve(socket) }()
		defer server.Close()

		var dials atomic.Int32
		dial := func(ctx context.Context, protocol, addr string) (net.Conn, error) {
			dials.Add(1)
			return network.Dialer("127.0.0.2")(ctx, protocol, addr)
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
