package member

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// newTestConfig returns a configuration without a network, and the buffer that receives its log.
func newTestConfig(name string) (*Config, *bytes.Buffer) {
	var logged bytes.Buffer
	cfg := Config{
		Name: name, Advertise: netip.MustParseAddrPort(hostOf(name) + ":80"), Stall: time.Hour,
		Dial: testnet.New().Dialer(hostOf(name)), Log: slog.New(slog.NewTextHandler(&logged, nil)),
	}.withDefaults()
	return &cfg, &logged
}

func newTestState(name string) (*clusterState, *liveness) {
	cfg, _ := newTestConfig(name)
	state, _ := newClusterState(cfg, newCounters(""), true)
	return state, newLiveness(cfg.Stall)
}

// A handlerTransport passes requests directly to a handler.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)

	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// newTestPair returns the client of node-0, whose requests all go to the server of node-1.
func newTestPair() (*peerClient, *peerServer) {
	state, live := newTestState("node-1")
	server := newPeerServer(newPeerClient(state.cfg, state, live, newKeyring(credentials.List{credentials.None}, false)), state.counters)
	state, live = newTestState("node-0")
	client := newPeerClient(state.cfg, state, live, newKeyring(credentials.List{credentials.None}, false))
	client.http.Transport = handlerTransport{server.newHandler(http.NotFoundHandler())}
	return client, server
}

func TestStateJoinsOnlyAfterTheFirstSearch(t *testing.T) {
	state, live := newTestState("node-0")
	state.markReady()
	if got := state.tickRoster(live).stage; got != roster.Viewing {
		t.Errorf("the stage before the search is %s", got)
	}
	state.recordSearch(nil)
	if got := state.tickRoster(live).stage; got != roster.Serving || len(state.view.Load().Members()) != 1 {
		t.Errorf("after the search: stage %s, members %v", got, state.view.Load().Members())
	}
}

func TestClientAndServerExchangeEntriesUntilDeparture(t *testing.T) {
	client, server := newTestPair()
	addr := server.cfg.Advertise.String()
	if err := client.syncEntries(t.Context(), addr); err != nil || !client.state.hasPeers() || !server.state.hasPeers() {
		t.Errorf("the entries were not exchanged: %v", err)
	}
	if first, second := server.liveness.markDeparted(), server.liveness.markDeparted(); !first || second {
		t.Errorf("markDeparted returns %t, then %t", first, second)
	}
	if err := client.syncEntries(t.Context(), addr); !errors.As(err, new(rejectionError)) {
		t.Errorf("got %v after the departure, want a rejection", err)
	}
}

func TestJoinerUsesSavedPeersIfTheLookupFails(t *testing.T) {
	cfg, _ := newTestConfig("node-0")
	cfg.Peers = func(context.Context) ([]string, error) { return nil, errors.New("no such host") }
	state, _ := newClusterState(cfg, newCounters(""), true)
	j := joiner{cfg: cfg, state: state, file: peerFile{dir: t.TempDir(), log: cfg.Log}}
	j.file.savePeers(map[string]string{"node-0": "10.0.0.1:80", "node-1": "10.0.0.2:80"})
	if peers, _, err := j.lookUpPeers(t.Context()); err == nil || !slices.Equal(peers, []string{"10.0.0.2:80"}) {
		t.Errorf("got %v, %v; want the other node and the error", peers, err)
	}
}

func TestDisplacedGossiperBroadcastsOnlyAboutOtherNodes(t *testing.T) {
	state, _ := newTestState("node-0")
	state.update((*roster.Roster).Refused)
	g := gossiper{cfg: state.cfg, state: state, counters: state.counters}
	other := alloystate.Statement{Node: "node-1"}
	g.broadcast(alloystate.Statement{Node: "node-0"})
	g.broadcast(other)
	if got := g.outbox.nextBatch(0, 1000, 2); len(got) != 1 || !bytes.Equal(got[0], other.Encode()) {
		t.Errorf("broadcasts are %q", got)
	}
}

func TestQueueDropsAMessageAfterMaxAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		q := newMessageQueue(slog.New(slog.DiscardHandler), cell.New(owner.View{}), func(context.Context, componentMessage) bool {
			attempts.Add(1)
			return false
		})
		q.pushMessage(componentMessage{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		q.run(ctx)
		if attempts.Load() != maxAttempts {
			t.Errorf("%d attempts, want %d", attempts.Load(), maxAttempts)
		}
	})
}

func TestStageLogLogsEachChangeOnce(t *testing.T) {
	cfg, logged := newTestConfig("node-0")
	l := stageLog{cfg: cfg}
	for _, until := range []int64{5, 5, 10, 10} {
		l.logTick(tickResult{stage: roster.Leaving, until: time.Unix(until, 0)})
	}
	for _, text := range []string{"cluster stage", "continues to scrape", "is postponed"} {
		if strings.Count(logged.String(), text) != 1 {
			t.Errorf("want %q once in:\n%s", text, logged)
		}
	}
}

func TestStageLogLogsTheWaitForTheQuorumOnce(t *testing.T) {
	inBubble(t, func(b *bubble) {
		node := b.start("node-0", func(c *Config) { c.Quorum = owner.Quorum{Size: 2, Timeout: 15 * time.Second} })
		b.advanceTime(time.Second)

		cfg, logged := newTestConfig("node-0")
		l := stageLog{cfg: cfg}
		for range 30 {
			l.logQuorum(node.View().Load(), time.Now())
			b.advanceTime(time.Second)
		}
		for _, text := range []string{"are not scraped until", "has expired"} {
			if strings.Count(logged.String(), text) != 1 {
				b.t.Errorf("want %q once in:\n%s", text, logged)
			}
		}
	})
}

func TestRefutedDeathIsNoWarning(t *testing.T) {
	cfg, logged := newTestConfig("node-0")
	adapter := logAdapter{log: cfg.Log}
	_, _ = adapter.Write([]byte("[WARN] memberlist: Refuting a dead message (from: node-0)"))
	if strings.Contains(logged.String(), "WARN") {
		t.Errorf("want no warning:\n%s", logged)
	}
}

func TestAloneLogRepeatsAMessageOnlyAfterASuccess(t *testing.T) {
	cfg, logged := newTestConfig("node-0")
	a := aloneLog{cfg: cfg}
	for range 2 {
		a.logAlone(joinNoPeers, "")
		a.logAlone(joinNoPeers, "")
		a.logJoined()
		a.logJoined()
	}
	if strings.Count(logged.String(), "starts the cluster") != 2 || strings.Count(logged.String(), "found peers") != 2 {
		t.Errorf("want each line twice:\n%s", logged)
	}
}
