package hosts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestOnlyALastingGapIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker()
		check := func(want string) {
			t.Helper()
			n := fleet.Node{Name: "self"}
			tracker.AddTo(&n)

			got := n.Awaited
			for _, c := range n.Conditions {
				got = append(got, string(c.Code))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		f := func(h status.Host, duration time.Duration, want string) {
			t.Helper()
			tracker.Update([]status.Host{h}, nil)
			time.Sleep(duration)
			check(want)
		}

		const awaited, problem = "host/a", "host-without-pod"
		ready := status.Host{Name: "a", Pod: "p", IsReady: true}
		created := time.Now()
		check("hosts " + string(condition.Remark))

		// The host is added, and later gets a new pod.
		f(status.Host{Name: "a", Since: created}, time.Minute, awaited)
		f(status.Host{Name: "a", Pod: "p", Since: time.Now()}, 3*time.Minute, awaited)
		f(ready, time.Hour, "")
		f(status.Host{Name: "a", Since: created}, 4*time.Minute, awaited)

		// Each further pod is evicted.
		f(status.Host{Name: "a", Pod: "q", Since: time.Now()}, time.Minute, problem)
		f(ready, 0, "")

		// The pod crashes.
		f(status.Host{Name: "a", Pod: "q", IsFailing: true}, 10*time.Second, awaited)
		f(status.Host{Name: "a", Pod: "q"}, 20*time.Second, problem)

		// A node that has just started finds an old gap.
		tracker = NewTracker()
		f(status.Host{Name: "a", Since: created}, time.Second, awaited)
		f(status.Host{Name: "a", Since: created}, minObserved, problem)

		// This node runs, whatever Kubernetes has recorded.
		f(status.Host{Name: "self", Since: created}, time.Hour, "")
	})
}

// newAgentStatus returns a status in which all texts that may not be public have the word private.
func newAgentStatus() fleet.Status {
	const private = "private"
	return fleet.Status{
		Problems: []fleet.Problem{{
			Code: condition.ReceiverRejects, Severity: fleet.SeverityLost, Component: "loki.write.out", Count: 2,
			Text: private, Cause: private, Endpoint: private, Job: private, App: private, Reason: private,
		}},
		Nodes: []fleet.Node{{
			Config:     fleet.Configuration{Hash: "1234", Err: private, Components: map[string]string{"loki.write.out": private}},
			Problems:   []string{private},
			Conditions: []condition.Condition{{Detail: private}},
			Queues:     []status.Endpoint{{Component: "loki.write.out", URL: private, Err: private, Lag: time.Second}},
			Jobs:       []fleet.Job{{Name: private, App: private, Component: "files", IsLog: true}},
			Flows:      []accounting.Flow{{Component: "files"}},
		}},
	}
}

func TestSummaryHasNoPrivateText(t *testing.T) {
	text, err := json.Marshal(Summarise(newAgentStatus()))
	if err != nil || bytes.Contains(text, []byte("private")) || !bytes.Contains(text, []byte("loki.write.out")) {
		t.Errorf("got %s, %v", text, err)
	}
}

func TestAgentsWithoutASummaryAreSilent(t *testing.T) {
	summary, _ := json.Marshal(Summarise(newAgentStatus()))
	get := func(ctx context.Context, ip string) (*http.Response, error) {
		resp := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(summary))}
		switch ip {
		case "frozen":
			<-ctx.Done()
			return nil, ctx.Err()
		case "old":
			resp.StatusCode = http.StatusForbidden
		case "other":
			resp.Body = io.NopCloser(strings.NewReader("{}"))
		}
		return resp, nil
	}

	synctest.Test(t, func(t *testing.T) {
		hosts := []status.Host{{Name: "member", IsReady: true}, {Name: "starting", IsAgent: true}}
		for name := range strings.FieldsSeq("a b frozen old other") {
			hosts = append(hosts, status.Host{Name: name, IP: name, IsReady: true, IsAgent: true})
		}

		tracker := NewTracker()
		f := func(want string) {
			t.Helper()
			var got []string
			agents := tracker.PollAgents(t.Context(), get)
			for _, s := range agents.Silent {
				got = append(got, s.Name)
			}
			for _, p := range agents.Problems {
				got = append(got, fmt.Sprintf("%s %d %v", p.Code, p.Count, p.Nodes.Names()))
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}

		tracker.Update(hosts, nil)
		f("frozen, old, other, receiver-rejects 4 [a b]")
		tracker.Update(nil, errors.New("forbidden"))
		f("Kubernetes")
	})
}
