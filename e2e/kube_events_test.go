package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// eventNamespaces is how many namespaces the nodes share.
const eventNamespaces = 8

// Three nodes read the events of several namespaces with the permissions of the manifests, while
// nodes leave, join and are killed. Each event arrives once. Only events sent shortly before a kill
// may be repeated, as identical lines.
func eventsArriveOnce(t *testing.T, api *kubetest.Server) {
	names := []string{"a", "b", "c"}
	c := &cluster{fixture: newFixture(t, testbed.FleetConfig{Targets: 1}), nodes: map[string]*divvy{}}
	for i := range names {
		c.addrs = append(c.addrs, fmt.Sprintf("%s:%d", c.host, 22345+i))
	}
	receiver := loki.New(loki.Config{})
	server := c.serve(c.host+":23100", receiver)
	defer server.Close()
	api = api.With(t)
	var namespaces []string
	for i := range eventNamespaces {
		namespaces = append(namespaces, fmt.Sprintf("events-%d", i))
		api.AddNamespace(namespaces[i], nil)
	}
	kubeconfig := api.Kubeconfig(api.Token("divvy", "divvy"))
	for _, name := range names {
		d := c.node(name)
		d.env = append(d.env, "KUBECONFIG="+kubeconfig)
		d.configure(fmt.Sprintf(`
loki.source.kubernetes_events "all" {
  namespaces = %s
  forward_to = [loki.write.out.receiver]
  client {
    kubeconfig_file = sys.env("KUBECONFIG")
  }
  clustering {
    enabled = true
  }
}

loki.write "out" {
  endpoint {
    url = "http://%s:23100/loki/api/v1/push"
  }
}
`, strings.ReplaceAll(fmt.Sprintf("%q", namespaces), " ", ", "), c.host))
	}

	created := 0
	create := func(d time.Duration) { // creates events for d, three at a time within one second
		t.Helper()
		for end := time.Now().Add(d); time.Now().Before(end); c.wait(100 * time.Millisecond) {
			for range 3 {
				created++
				namespace := namespaces[created%len(namespaces)]
				now := metav1.NewTime(time.Now())
				if _, err := api.Client().CoreV1().Events(namespace).Create(t.Context(), &core.Event{
					Name:           fmt.Sprint("e", created),
					InvolvedObject: core.ObjectReference{Namespace: namespace, Name: "web", Kind: "Pod"},
					LastTimestamp:  now, FirstTimestamp: now, Count: 1, Message: fmt.Sprintf("n=%d", created),
				}, metav1.CreateOptions{}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	create(time.Second) // before any node runs
	c.node("a").start()
	c.start(names...)
	create(5 * time.Second)
	c.node("b").signal(syscall.SIGTERM)
	create(8 * time.Second)
	c.node("b").awaitExit(20 * time.Second)
	c.node("b").start()
	create(8 * time.Second)
	duplicates := receiver.Duplicates()
	if duplicates > 0 {
		t.Errorf("%d lines were duplicated while nodes left and joined", duplicates)
	}
	c.node("c").kill()
	create(8 * time.Second)
	c.node("c").start()
	create(8 * time.Second)
	c.node("a").kill()
	create(8 * time.Second)

	arrived := func() map[string]int {
		times := map[string]int{}
		for _, l := range receiver.Lines() {
			_, text, _ := strings.Cut(l.Text, "msg=")
			times[text]++
		}
		return times
	}
	c.waitUntil(30*time.Second, "all events arrive", func() bool { return len(arrived()) == created })
	c.wait(2 * time.Second)
	for text, n := range arrived() {
		if n != 1 {
			t.Errorf("%s arrived %d times, as different lines", text, n)
		}
	}
	readers := map[string]bool{}
	for _, s := range namespaces {
		readers[findEventsReader(c.node("b"), s)] = true
	}
	t.Logf("%d events; %d lines were duplicated after two nodes were killed; read by %v", created, receiver.Duplicates(), readers)
	if readers[""] || !slices.Contains([]int{1, 2}, len(readers)) {
		t.Errorf("read by %v", readers)
	}
}

// findEventsReader returns the node that reads a namespace, according to d.
func findEventsReader(d *divvy, namespace string) string {
	info := string(d.fetchComponent("loki.source.kubernetes_events.all").DebugInfo)
	_, rest, _ := strings.Cut(info, `"`+namespace+`"`)
	_, rest, _ = strings.Cut(rest, `"read_by"`)
	for part := range strings.SplitSeq(rest, `"`) {
		if len(part) == 1 && part >= "a" && part <= "c" {
			return part
		}
	}
	return ""
}
