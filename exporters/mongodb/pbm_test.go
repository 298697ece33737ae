//go:build mongodb

package mongodb

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/bson/primitive"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

func TestPBMConnectsToTheConfigServersOfAShard(t *testing.T) {
	var dialed sync.Map
	m := startScriptedMongoDB(t)
	m.onDial = func(address string) { dialed.Store(address, nil) }
	m.checkValidScrape(t, false)
	if _, ok := dialed.Load("c:1"); !ok {
		t.Error("the collector did not dial the config server")
	}
}

func TestPBMConnectionsAreGuarded(t *testing.T) {
	m := startScriptedMongoDB(t)
	for _, pattern := range []string{"shardIdentity\x00", "pbmConfig\x00", "pbmBackups\x00", "pbmAgents\x00"} {
		var log bytes.Buffer
		exchange := slices.IndexFunc(exchanges, func(e fuzztest.Exchange) bool { return e.Pattern == pattern })
		s := scenario{exchange: exchange, message: encodeMessage([]byte(`{"ok":1,"operationTime":1}`), false)}
		m.scrape(t.Context(), s, "", slog.New(slog.NewTextHandler(&log, nil)))
		if !strings.Contains(log.String(), "has the type 0x10") {
			t.Errorf("%q: the log has no error of the guard: %s", pattern, &log)
		}
	}
}

func TestAgentStatusDependsOnHeartbeatAndSubsystems(t *testing.T) {
	f := func(heartbeat uint32, control, node, storage bool, want int64) {
		t.Helper()
		var a pbmAgent
		a.Heartbeat.T = heartbeat
		a.Control.OK = control
		a.Node.OK = node
		a.Storage.OK = storage
		if got := computeAgentStatus(&a, primitive.Timestamp{T: 100}); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	f(70, true, true, true, 0)
	f(101, true, true, true, 0)
	f(70, false, true, true, 1)
	f(70, true, false, true, 1)
	f(70, true, true, false, 1)
	f(69, true, true, false, 2)
}

func TestRoleComesFromTheAgentOrTheConfiguration(t *testing.T) {
	f := func(m member, a *pbmAgent, want string) {
		t.Helper()
		if got := formatRole(m, a); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(member{}, nil, "")
	f(member{Arbiter: true}, nil, "A")
	f(member{Hidden: true}, nil, "H")
	f(member{Hidden: true, DelaySeconds: 1}, nil, "D")
	f(member{OldDelaySeconds: 1}, nil, "D")
	f(member{}, &pbmAgent{State: 1}, "P")
	f(member{}, &pbmAgent{State: 7}, "A")
	f(member{Hidden: true}, &pbmAgent{State: 2}, "S")
	f(member{}, &pbmAgent{State: 2, Hidden: true}, "H")
	f(member{}, &pbmAgent{State: 2, Hidden: true, DelaySeconds: 1}, "D")
	f(member{}, &pbmAgent{State: 3, StateName: "RECOVERING", Hidden: true}, "RECOVERING")
}
