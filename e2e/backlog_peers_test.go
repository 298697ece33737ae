package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestBacklogOfNonMemberIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.node("a").removeSecret()
	c.node("b").removeSecret()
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
	if testenv.Pick(false, true) { // a node that has left remains known for about a minute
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
