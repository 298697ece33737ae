package member

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A ckitNode is a process of e2e/ckit: a node of the kind that Grafana Alloy
// has.
type ckitNode struct {
	t    *testing.T
	addr string
	cmd  *exec.Cmd
}

// buildCkitNode builds e2e/ckit, a module of its own.
func buildCkitNode(t *testing.T) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "ckit")
	cmd := exec.Command("go", "build", "-o", bin, ".")
	cmd.Dir = "../../e2e/ckit"
	cmd.Env = append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build e2e/ckit: %v\n%s", err, out)
	}
	return bin
}

func startCkitNode(t *testing.T, bin, name string, join ...string) *ckitNode {
	t.Helper()
	cmd := exec.Command(bin, "-name", name, "-label", "test", "-join", strings.Join(join, ","))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("%s does not start: %v", name, err)
	}
	return &ckitNode{t: t, addr: strings.TrimSpace(line), cmd: cmd}
}

// sendRequest returns the lines of the node's response.
func (n *ckitNode) sendRequest(method, path, body string) []string {
	n.t.Helper()
	req, _ := http.NewRequest(method, "http://"+n.addr+path, strings.NewReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return strings.Fields(string(b))
}

// owners returns the owners of keys as the node sees them.
func (n *testNode) owners(keys []owner.Key) []string {
	var names []string
	view, now := n.View().Load(), time.Now()
	for _, member := range keys {
		m, ok := view.Owner(member, now)
		if !ok {
			m.Name = "-"
		}
		names = append(names, m.Name)
	}
	return names
}

// diffOwners returns "" if all nodes agree on the same n owners, and otherwise describes a
// difference.
func diffOwners(n int, keys []owner.Key, ours []*testNode, theirs []*ckitNode) string {
	want := ours[0].owners(keys)
	if all := slices.Compact(slices.Sorted(slices.Values(want))); len(all) != n {
		return fmt.Sprintf("owners are %v", all)
	}
	var body strings.Builder
	for _, member := range keys {
		fmt.Fprintf(&body, "%x\n", uint64(member))
	}
	for i, c := range ours[1:] {
		if got := c.owners(keys); !slices.Equal(got, want) {
			return fmt.Sprintf("divvy node %d sees other owners", i+1)
		}
	}
	for i, f := range theirs {
		if got := f.sendRequest("POST", "/owners", body.String()); !slices.Equal(got, want) {
			return fmt.Sprintf("ckit node %d sees other owners: %v", i, f.sendRequest("GET", "/peers", ""))
		}
	}
	return ""
}

// ckit nodes and divvy nodes form one cluster: they agree on every owner after each change, and
// declare no live node dead.
func TestMixedClusterAgreesOnEveryOwner(t *testing.T) {
	if testing.Short() {
		t.Skip("minutes")
	}
	testenv.RequireIntegration(t, "the module e2e/ckit")
	rnd := rand.New(rand.NewPCG(1, 2))
	var keys []owner.Key
	for range 500 {
		keys = append(keys, owner.Key(rnd.Uint64()))
	}
	settle := func(desc string, n int, ours []*testNode, theirs []*ckitNode) {
		t.Helper()
		last := ""
		defer func() {
			if t.Failed() {
				t.Log(last)
			}
		}()
		took := waitUntil(t, 2*time.Minute, desc, func() bool {
			last = diffOwners(n, keys, ours, theirs)
			return last == ""
		})
		t.Logf("%s: one view after %s", desc, took.Round(100*time.Millisecond))
	}
	bin := buildCkitNode(t)
	x := startCkitNode(t, bin, "x")
	y := startCkitNode(t, bin, "y", x.addr)
	openGossip := withSecrets(credentials.None, ourSecret)
	a := startNodeWith(t, "a", openGossip, x.addr)
	settle("one of ours joins two", 3, []*testNode{a}, []*ckitNode{x, y})
	b := startNodeWith(t, "b", openGossip, y.addr)
	settle("another of ours joins", 4, []*testNode{a, b}, []*ckitNode{x, y})

	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for range testenv.Pick(20, 120) {
		<-tick.C
		if d := diffOwners(4, keys, []*testNode{a, b}, []*ckitNode{x, y}); d != "" {
			t.Fatalf("in a stable cluster: %s", d)
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := b.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	b.stop()
	settle("one of ours leaves", 3, []*testNode{a}, []*ckitNode{x, y})
	y.sendRequest("POST", "/leave", "")
	settle("one of theirs leaves", 2, []*testNode{a}, []*ckitNode{x})
	b = startNodeWith(t, "b", openGossip, x.addr)
	settle("ours comes back", 3, []*testNode{a, b}, []*ckitNode{x})
	b.kill()
	settle("one of ours dies", 2, []*testNode{a}, []*ckitNode{x})
	x.cmd.Process.Kill()
	settle("one of theirs dies", 1, []*testNode{a}, nil)
}
