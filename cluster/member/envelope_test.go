package member

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

const (
	ourSecret   credentials.Secret = "0123456789abcdef"
	theirSecret credentials.Secret = "0123456789abcdeF"
)

// withSecrets makes a node read this list from its file.
func withSecrets(list ...credentials.Secret) func(*Config) {
	return func(c *Config) { c.ReadSecrets = func() (credentials.List, error) { return list, nil } }
}

type envelopeKind struct {
	base string
	new  func(credentials.Secret, exchangeID) envelope
}

var envelopeKinds = []envelopeKind{{sealedBase, newSealedEnvelope}, {plainBase, newSignedEnvelope}}

// newRequest returns a message of cluster "c" with this secret, and its body.
func (k envelopeKind) newRequest(secret credentials.Secret, content string) (*http.Request, []byte) {
	r := httptest.NewRequest(http.MethodPost, k.base+messageRoute, nil)
	r.Header.Set(clusterHeader, "c")
	return r, k.new(secret, exchangeID{"c", r.URL.Path, "salt"}).seal(r.Header, requestPart, []byte(content))
}

func TestRequestsNeedTheSecret(t *testing.T) {
	for _, kind := range envelopeKinds {
		f := func(desc string, accepted credentials.List, change func(*http.Request, []byte), want error) {
			t.Helper()
			r, body := kind.newRequest(ourSecret, "letter")
			change(r, body)

			got, err := openRequest(r, body, accepted)
			if !errors.Is(err, want) || (err == nil) != (string(got.body) == "letter") {
				t.Errorf("%s, %s: got %q, %v; want %v", kind.base, desc, got.body, err, want)
			}
		}
		ours := credentials.List{ourSecret}
		same := func(*http.Request, []byte) {}
		f("the same secret", ours, same, nil)
		f("an accepted secret", credentials.List{theirSecret, ourSecret}, same, nil)
		f("another secret", credentials.List{theirSecret}, same, errOtherSecret)
		f("a node without one", credentials.List{credentials.None}, same, errHasSecret)
		f("another route", ours, func(r *http.Request, _ []byte) { r.URL.Path = kind.base + lifelineRoute }, errOtherSecret)
		f("another cluster", ours, func(r *http.Request, _ []byte) { r.Header.Set(clusterHeader, "d") }, errOtherSecret)
		f("another body", ours, func(_ *http.Request, body []byte) { body[len(body)-1]++ }, errOtherSecret)
		f("another salt", ours, func(r *http.Request, _ []byte) {
			r.Header.Set(sealHeader, strings.TrimPrefix(r.Header.Get(sealHeader), "salt"))
		}, errOtherSecret)
	}

	plain := httptest.NewRequest(http.MethodPost, plainBase+messageRoute, nil)
	if _, err := openRequest(plain, nil, credentials.List{ourSecret}); !errors.Is(err, errNoSecret) {
		t.Errorf("a request without a secret: %v", err)
	}
	if _, err := openRequest(plain, nil, credentials.List{credentials.None}); err != nil {
		t.Errorf("a request between nodes without a secret: %v", err)
	}
}

func TestResponseIsBoundToItsRequest(t *testing.T) {
	for _, kind := range envelopeKinds {
		id := exchangeID{"c", kind.base + messageRoute, "salt"}
		header := http.Header{}
		body := kind.new(ourSecret, id).seal(header, replyPart, []byte("reply"))

		f := func(id exchangeID, p part, want bool) {
			t.Helper()
			if _, err := kind.new(ourSecret, id).open(header, p, body); (err == nil) != want {
				t.Errorf("%v as %s: %v", id, p, err)
			}
		}
		f(id, replyPart, true)
		f(id, requestPart, false)
		f(id, responsePart(http.StatusNotFound), false)
		f(id, pulsePart(0), false)
		f(exchangeID{id.cluster, id.path, "other"}, replyPart, false)
		f(exchangeID{"d", id.path, id.salt}, replyPart, false)
	}
}

// Only the header and the body that were computed for the request pass.
func FuzzSeal(f *testing.F) {
	for i, kind := range envelopeKinds {
		r, body := kind.newRequest(ourSecret, "x")
		good := r.Header.Get(sealHeader)
		for _, header := range []string{good, good + "=", "." + good, "", ".."} {
			f.Add(i == 0, header, body)
			f.Add(i == 0, header, body[1:])
		}
	}

	f.Fuzz(func(t *testing.T, isSealed bool, header string, body []byte) {
		kind := envelopeKinds[1]
		if isSealed {
			kind = envelopeKinds[0]
		}
		r, _ := kind.newRequest(ourSecret, "x")
		good := r.Header.Get(sealHeader)
		r.Header.Set(sealHeader, header)

		got, err := openRequest(r, body, credentials.List{ourSecret})
		if err == nil && (header != good || string(got.body) != "x") {
			t.Errorf("%q with %q passes as %q", header, body, got.body)
		}
	})
}

// A capture records the bytes that cross the connections of some nodes.
type capture struct {
	mu    sync.Mutex
	bytes []byte
}

func (c *capture) attach(cfg *Config) {
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		return capturedConn{conn, c}, err
	}
}

func (c *capture) add(b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes = append(c.bytes, b...)
}

func (c *capture) contains(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return bytes.Contains(c.bytes, []byte(text))
}

type capturedConn struct {
	net.Conn
	capture *capture
}

func (c capturedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.capture.add(p[:n])
	return n, err
}

func (c capturedConn) Write(p []byte) (int, error) {
	c.capture.add(p)
	return c.Conn.Write(p)
}

func TestSecretEncryptsEveryMessage(t *testing.T) {
	f := func(wantClear bool, secrets ...credentials.Secret) {
		t.Helper()
		inBubble(t, func(b *bubble) {
			var wire capture
			notes := make(chan string, 1)
			configure := func(c *Config) {
				withSecrets(secrets...)(c)
				wire.attach(c)
				c.OnMessage = func(_, _ string, payload []byte) { notes <- string(payload) }
			}
			from, to := b.start("node-0", configure), b.start("node-1", configure)
			b.awaitConverged(20*time.Second, "both serve", 2, from, to)

			to.Answer("good", func(context.Context, string, []byte) ([]byte, error) { return []byte("the-response"), nil })
			to.Answer("bad", func(context.Context, string, []byte) ([]byte, error) { return nil, errors.New("the-error") })
			from.SendMessage("node-1", "the-component", []byte("the-note"))
			response, err := from.Ask(b.t.Context(), "node-1", "good", []byte("the-query"))
			_, failure := from.Ask(b.t.Context(), "node-1", "bad", nil)
			if string(response) != "the-response" || <-notes != "the-note" || !strings.Contains(failure.Error(), "the-error") {
				t.Errorf("got %q, %v and %v", response, err, failure)
			}

			for _, text := range []string{"the-component", "the-note", "the-query", "the-response", "the-error"} {
				if wire.contains(text) != wantClear {
					t.Errorf("secrets %q: %s is readable: %t", secrets, text, !wantClear)
				}
			}

			// The pulses are readable for the peer, or it would be found dead.
			b.advanceTime(time.Minute)
			b.awaitExactHandover(0, "both still serve", 2, from, to)
		})
	}
	f(true, credentials.None)
	f(false, ourSecret)
	f(false, credentials.None, ourSecret)
	f(false, ourSecret, credentials.None)
}

// The stranger enters through the gossip, as it would behind a node of Alloy.
func TestOpenGossipGivesAStrangerNoData(t *testing.T) {
	f := func(secrets ...credentials.Secret) {
		t.Helper()
		inBubble(t, func(b *bubble) {
			var wire capture
			start := func(name string, secrets ...credentials.Secret) *testNode {
				n := b.start(name, func(c *Config) {
					withSecrets(secrets...)(c)
					wire.attach(c)
					c.OnMessage = func(string, string, []byte) { t.Errorf("%s got a message", name) }
				})
				n.Answer("echo", func(context.Context, string, []byte) ([]byte, error) {
					t.Errorf("%s got a query", name)
					return nil, nil
				})
				return n
			}
			ours, stranger := start("node-0", credentials.None, ourSecret), start("node-1", secrets...)
			if _, err := stranger.gossip.list.Join([]string{ours.addr}); err != nil {
				t.Fatal(err)
			}
			for range 10 {
				b.advanceTime(100 * time.Millisecond)
				if host := ours.Host("node-1"); host != "" || ours.View().Load().Size(time.Now()) > 1 {
					t.Fatalf("the stranger at %q is a member", host)
				}
			}

			for from, to := range map[*testNode]*testNode{ours: stranger, stranger: ours} {
				// Even a wrong roster leaks nothing.
				from.state.mergeEntries(roster.Message{Kind: roster.Send, Entries: to.Entries()[:1]})
				data := []byte("data of " + from.cfg.Name)
				from.SendMessage(to.cfg.Name, "component", data)

				_, err := from.Ask(b.t.Context(), to.cfg.Name, "echo", data)
				if err == nil || !strings.Contains(err.Error(), "401") {
					t.Errorf("the query to %s: %v", to.cfg.Name, err)
				}
			}

			b.advanceTime(time.Minute)
			if wire.contains("data of node-0") {
				t.Error("the data is readable")
			}
		})
	}
	f(credentials.None)
	f(credentials.None, theirSecret)
}

// Nodes that meet only in the gossip, as through a node of Alloy, form one cluster.
func TestNodesWithTheSecretMeetInAnOpenGossip(t *testing.T) {
	inBubble(t, func(b *bubble) {
		alone := func(c *Config) {
			withSecrets(credentials.None, ourSecret)(c)
			c.Peers = nil
		}
		first, second := b.start("node-0", alone), b.start("node-1", alone)
		if _, err := second.gossip.list.Join([]string{first.addr}); err != nil {
			t.Fatal(err)
		}
		b.awaitConverged(healInterval+time.Second, "one cluster", 2, first, second)
	})
}

// Where certificates authenticate the peers, a secret can be added in steps.
func TestNoneOpensTheRoutesOnlyWithTLS(t *testing.T) {
	list := credentials.List{credentials.None, ourSecret}
	if k := newKeyring(list, false); k.accepts(credentials.None) || k.primary() != ourSecret {
		t.Errorf("without TLS, the routes accept %q", k.listAccepted())
	}
	if k := newKeyring(list, true); !k.accepts(ourSecret) || k.primary() != credentials.None {
		t.Errorf("with TLS, the routes accept %q", k.listAccepted())
	}
}
