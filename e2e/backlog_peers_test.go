package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/testkit/long"
	"github.com/divvy-collector/divvy/internal/testkit/testbed"
)

// The only peer of node a runs c98868d, which neither announces nor accepts backlogs. So a keeps
// its backlog on disk at shutdown. After a restart it delivers that backlog, while the outage
// continues for the peer, which holds older samples.
func TestReleasedPeerIsNotWaitedForAndLogsNoErrors(t *testing.T) {
	old := buildRelease(t, release020)
	t.Parallel()
	b := newBacklogCluster(newCluster(t, 2), twoOwners)
	b.node("b").program = old
	b.startNodes("a", "b")
	b.startOutage()
	b.stopNode("a")
	if len(b.node("a").grepLog("no peer accepts the undelivered samples")) == 0 {
		t.Error("a does not log that its backlog stays on its disk")
	}
	b.startNodes("a")
	b.wait(2 * backlogInterval)

	b.proxy.setFault(func(node string) bool { return node == "b" })
	begin := time.Now()
	b.waitUntil(backlogTimeout, "a delivers its backlog", func() bool {
		q := b.node("a").readQueue()
		if q.WaitsFor != "" {
			t.Fatalf("a waits for %s", q.WaitsFor)
		}
		return q.Sent > 0 && q.Lag < time.Since(begin)
	})
	b.requireStored(slices.DeleteFunc(b.listScrapes(time.Time{}, time.Now()), func(s testbed.Scrape) bool { return s.By != "a" }))
	b.requireNoRejections()

	problems := b.node("b").grepLog(`(?i)level=(warn|error)`)
	if len(problems) == 0 {
		t.Error("b has logged no warning about the outage, so the pattern does not fit its log")
	}
	for _, line := range problems {
		if !strings.Contains(line, "injected outage") {
			t.Errorf("b has logged a problem other than the outage: %s", line)
		}
	}
}

func TestBacklogOfNonMemberIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.startIdleNodes("a", "b")
	a := c.node("a")
	const notMember = "is not a member of this cluster"
	if code, text := a.postBacklog("stranger"); code != http.StatusUnprocessableEntity || !strings.Contains(text, notMember) {
		t.Errorf("the response to a stranger is %d %q; want 422 with %q", code, text, notMember)
	}
	// The same request of a member reaches the decoder.
	if code, text := a.postBacklog("b"); code != http.StatusUnprocessableEntity || !strings.Contains(text, "decode a backlog") {
		t.Errorf("the response to a member is %d %q; want 422 with an error of the decoder", code, text)
	}
	if long.Pick(false, true) { // a node that has left remains known for about a minute
		c.node("b").stop()
		c.waitUntil(membershipTimeout, "a rejects the former member", func() bool {
			_, text := a.postBacklog("b")
			return strings.Contains(text, notMember)
		})
	}
}

// In a cluster with a secret, the name of a member is not sufficient.
func TestBacklogWithoutClusterSecretIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the secret of this test's cluster"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		c.node(name).args = append(c.node(name).args, "--cluster.secret-file="+secret)
	}
	c.startIdleNodes("a", "b")
	if code, text := c.node("a").postBacklog("b"); code != http.StatusUnauthorized {
		t.Errorf("the response is %d %q; want 401", code, text)
	}
}

// startIdleNodes starts nodes that have an endpoint and no targets, and waits until they agree.
func (c *cluster) startIdleNodes(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.node(name).configure("prometheus.remote_write \"sink\" {\n" + c.formatEndpoint(29009, "") + "}\n")
		c.node(name).start()
	}
	c.waitUntil(backlogTimeout, "the nodes form a cluster", func() bool { return c.hasConverged(names...) })
}

// postBacklog sends a truncated backlog in the name of a node, and returns the response.
func (d *divvy) postBacklog(from string) (code int, text string) {
	d.fx.t.Helper()
	client := &http.Client{Transport: directTransport, Timeout: backlogTimeout}
	resp, err := client.Post("http://"+d.addr+"/api/v1/divvy/ask/backlog/"+from, "application/octet-stream",
		strings.NewReader("prometheus.remote_write.sink\x00\x01"))
	if err != nil {
		d.fx.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		d.fx.t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}
