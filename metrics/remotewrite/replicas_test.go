package remotewrite

import (
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/receivers"
)

// A receiver that elects a replica judges a request by its first series.
func TestARequestHasTheSamplesOfOneReplica(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		for _, tenant := range []string{"", "shop"} {
			t.Run(message+"/"+tenant, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { checkReplicas(t, message, tenant) })
			})
		}
	}
}

func checkReplicas(t *testing.T, message, tenant string) {
	const rounds, series = 40, 100
	senders := []replica{{"eu", "a"}, {"eu", "b"}, {"us", "a"}, {"eu", ""}}

	g := newModelRig(t, receivers.Config{Kind: receivers.Mimir}, message)
	defer g.close()

	for round := range rounds {
		if round == 5 {
			g.model.SetFault(receivers.Fault{Status: 503})
		}

		b := telemetry.Batch{Epoch: g.Epoch()}
		for i := range series * len(senders) {
			s := senders[i%len(senders)]
			lset := labels.NewBuilder(seriesLabels(i)).Set("cluster", s.cluster).Set("__replica__", s.name).Labels()
			b.Samples = append(b.Samples, telemetry.Sample{Handle: g.Resolve(withTenant(tenant, lset), nil), T: time.Now().UnixMilli()})
		}
		if err := g.Append(&b); err != nil {
			t.Fatal(err)
		}
		advance(2 * time.Second)
	}

	// The next process has seen none of the series, and regroups the backlog for a slow receiver.
	g.stop()
	g.model.SetFault(receivers.Fault{Delay: 500 * time.Millisecond})
	g.start()
	advance(10 * time.Second)

	sender := regexp.MustCompile(`(__replica__="\w+", )?cluster="\w+"`)
	for _, r := range g.rcv.listRequests() {
		for _, p := range r.points {
			if sender.FindString(p.Series) != sender.FindString(r.points[0].Series) {
				t.Fatalf("a request has %s and %s", r.points[0].Series, p.Series)
			}
		}
	}
	if got, want := len(g.rcv.points()), rounds*series*len(senders); got != want {
		t.Errorf("%d samples have arrived, want %d", got, want)
	}
}
