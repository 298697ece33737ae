package member

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// newOldPeer returns the routes of a node of 0.6.0. It replies to every signed request with its name.
func newOldPeer(name string, secret credentials.Secret) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if isSealed(r) {
			http.NotFound(w, r)
			return
		}

		body, _ := io.ReadAll(r.Body)
		request, err := openRequest(r, body, credentials.List{secret})
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		request.respond(w, http.StatusOK, roster.EncodeMessage(roster.Message{Sender: name}))
	}
}

// newPairWithSecret is newTestPair for nodes that know each other and have ourSecret.
func newPairWithSecret(t *testing.T) (*peerClient, *peerServer) {
	client, server := newTestPair()
	client.keys.install(credentials.List{ourSecret})
	server.keys.install(credentials.List{ourSecret})
	if err := client.syncEntries(t.Context(), server.cfg.Advertise.String()); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestOnlyAnOldPeerGetsClearText(t *testing.T) {
	f := func(desc string, newPeer func(current http.Handler) http.HandlerFunc, want bool) {
		t.Helper()
		client, server := newPairWithSecret(t)
		server.client.provenAt.Store(new(time.Now())) // another member runs 0.6.0
		peer := newPeer(server.newHandler(http.NotFoundHandler()))

		isReadable := false
		client.http.Transport = handlerTransport{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			isReadable = isReadable || bytes.Contains(body, []byte("the-data"))
			r.Body = io.NopCloser(bytes.NewReader(body))
			peer(w, r)
		})}

		isSent := client.trySend(t.Context(), componentMessage{node: "node-1", payload: []byte("the-data")})
		_, _ = client.sendQuery(t.Context(), "node-1", "kind", []byte("the-data"))
		if isReadable != want || isSent != want {
			t.Errorf("%s: readable: %t, sent: %t", desc, isReadable, isSent)
		}
	}
	only := func(h http.HandlerFunc) func(http.Handler) http.HandlerFunc {
		return func(http.Handler) http.HandlerFunc { return h }
	}
	hideSealed := func(next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if isSealed(r) {
				http.NotFound(w, r)
			} else {
				next.ServeHTTP(w, r)
			}
		}
	}

	f("an old peer", only(newOldPeer("node-1", ourSecret)), true)
	f("an old node of another cluster", only(newOldPeer("node-1", theirSecret)), false)
	f("a proxy to another old peer", only(newOldPeer("node-2", ourSecret)), false)
	f("a proxy that makes a current peer look old", hideSealed, false)

	// This reply was recorded while the peer ran 0.6.0.
	recorded := httptest.NewRecorder()
	r, body := envelopeKinds[1].newRequest(ourSecret, "")
	r.Body = io.NopCloser(bytes.NewReader(body))
	newOldPeer("node-1", ourSecret)(recorded, r)
	f("a recorded reply", only(hideSealed(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(sealHeader, recorded.Header().Get(sealHeader))
		w.Write(recorded.Body.Bytes())
	}))), false)
}

// After the last old peer has gone, its recorded requests get no response in clear text.
func TestClearTextIsServedOnlyWhileAnOldPeerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, server := newPairWithSecret(t)
		server.queries.setHandler("report", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
		sync := roster.Message{Kind: roster.Sync, Sender: "node-0", Instance: old.state.self, Entries: old.state.listEntries()}

		f := func(atOldAddress http.Handler, want int, routes ...string) {
			t.Helper()
			server.client.http.Transport = handlerTransport{atOldAddress}
			for _, route := range routes {
				time.Sleep(proofLifetime)
				call := peerCall{secret: ourSecret, addr: server.cfg.Advertise.String(), route: route}
				if route == messageRoute {
					call.body = roster.EncodeMessage(sync)
				}

				x, err := old.startBelow(t.Context(), plainBase, newSignedEnvelope, call)
				if err != nil || x.response.StatusCode != want {
					t.Fatalf("%s: got %v, %v; want %d", route, x.response.Status, err, want)
				}
			}
		}
		query := queryRoute + "report/node-0"
		f(newOldPeer("node-0", ourSecret), http.StatusOK, messageRoute, query)
		f(http.NotFoundHandler(), http.StatusUnauthorized, messageRoute, query, lifelineRoute)
		f(newPeerServer(old, server.counters).newHandler(http.NotFoundHandler()), http.StatusUnauthorized, messageRoute, query)
	})
}
