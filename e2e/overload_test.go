package e2e

import (
	"bytes"
	"compress/gzip"
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed/senders"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

var overloadFor = flag.Duration("overload", 10*time.Minute, "duration of the test with nodes of 256 MiB")

const containerMiB = 256

// Each node gets every kind of overload at every listener, while one target has two million series.
func TestOverloadedNodesStayWithinTheirMemoryAndMissNoSlot(t *testing.T) {
	testenv.RequireLong(t) // the packages of the listeners test their limits in make ci
	c, names := newCluster(t, 3), []string{"a", "b", "c"}
	var exploded atomic.Bool
	var page []byte
	for i := range 2_000_000 {
		page = fmt.Appendf(page, "http_requests_total{code=\"200\",method=\"GET\",path=\"/api/v1/users/%d/orders\"} 1\n", i)
	}
	other := c.serve(c.host+":29200", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _ = io.Copy(io.Discard, r.Body); r.URL.Path == "/metrics" && exploded.Load() {
			w.Write(page)
		}
	}))
	t.Cleanup(func() { other.Close() })
	var nodes []senders.Node
	for i, name := range names {
		d, node := c.node(name), senders.Node{Host: c.host, BasePort: 20_000 + i*senders.Ports}
		base, _ := os.ReadFile(d.path("config.alloy"))
		d.configure(string(base) + node.FormatConfig(other.Addr()) + fmt.Sprintf(`prometheus.scrape "exploding" {
			targets = [{"__address__" = %q}]
			scrape_interval = "10s"
			clustering { enabled = true }
			forward_to = [prometheus.remote_write.out.receiver]
		}`, other.Addr()))
		d.env, d.args = append(d.env, fmt.Sprintf("GOMEMLIMIT=%dMiB", containerMiB*9/10)), append(d.args, "--stability.level=experimental")
		nodes = append(nodes, node)
	}
	from := c.startAndWarmUp(names...)

	ctx, cancel := context.WithTimeout(t.Context(), *overloadFor)
	defer cancel()
	o := &overloadRun{t: t, results: map[string]int{}}
	var watchers sync.WaitGroup
	for _, name := range names {
		watchers.Go(func() { o.watchMemory(ctx, name, c.node(name)) })
	}
	exploded.Store(true)
	o.run(ctx, nodes)
	watchers.Wait()
	for _, result := range slices.Sorted(maps.Keys(o.results)) {
		t.Log(result, o.results[result])
	}

	slots := c.collectSlotStats(from, time.Now(), anyScrape)
	t.Log(slots)
	c.checkNoSlots("missed", slots.missed)
	c.checkNoSlots("doubled", slots.doubled)
	c.checkNoStaleMarkers()
	c.checkDelivered()
	if down := c.listDownTimes(); len(down) > 0 {
		t.Errorf("healthy targets were down: %v", down)
	}
	var metrics string
	for _, name := range names {
		_, text := c.node(name).get("/metrics")
		metrics += text
	}
	for _, id := range []string{"prometheus.scrape.exploding", "otelcol.receiver.otlp.in", "prometheus.exporter.statsd.in"} {
		if !slices.ContainsFunc(strings.Split(metrics, "\n"), func(line string) bool {
			return strings.HasPrefix(line, `divvy_memory_rejections_total{component_id="`+id) && !strings.HasSuffix(line, " 0")
		}) {
			t.Errorf("%s counts no rejection", id)
		}
	}
}

// An overloadRun sends too much to one listener at a time.
type overloadRun struct {
	t *testing.T

	mu      sync.Mutex
	current string
	results map[string]int
}

// watchMemory fails the test if the memory that a container cannot reclaim exceeds its limit.
func (o *overloadRun) watchMemory(ctx context.Context, name string, d *divvy) {
	peaks := map[string]int{} // MiB, by overload
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
		_, rest, alive := strings.Cut(string(status), "RssAnon:")
		if !alive {
			o.t.Errorf("node %s has ended", name)
			return
		}
		kib, _ := strconv.Atoi(strings.Fields(rest)[0])
		o.mu.Lock()
		peaks[o.current] = max(peaks[o.current], kib>>10)
		o.mu.Unlock()
	}
	o.t.Logf("node %s had at most %d MiB", name, slices.Max(slices.Collect(maps.Values(peaks))))
	for during, peak := range peaks {
		if peak > containerMiB {
			o.t.Errorf("node %s had %d MiB during %s", name, peak, during)
		}
	}
}

func (o *overloadRun) run(ctx context.Context, nodes []senders.Node) {
	endless := bytes.Repeat([]byte("x"), 150<<20)
	var member bytes.Buffer
	z := gzip.NewWriter(&member)
	z.Write(endless[:10<<20])
	z.Close()
	bomb, first := bytes.Repeat(member.Bytes(), 100), 0
	for round := 0; ctx.Err() == nil; round++ {
		for i, in := range senders.ListInputs() {
			if ctx.Err() != nil {
				return
			}
			node := nodes[(round+i)%len(nodes)]
			items := func(n int) []byte { first += n; return in.Encode(first, n) }
			if in.Transport == senders.UDP {
				for range 100 {
					o.send(ctx, in, node, "new series", items(500), "", 2)
				}
				o.send(ctx, in, node, "compressed", member.Bytes(), "", 200)
				continue
			}
			o.send(ctx, in, node, "150 MiB", endless, "", 8)
			o.send(ctx, in, node, "new series", items(20_000), "", 1)
			if in.Transport != senders.TCP {
				o.send(ctx, in, node, "1 GiB compressed", bomb, "gzip", 8)
				o.send(ctx, in, node, "many at once", items(5_000), "", 20)
				o.send(ctx, in, node, "many items", items(200_000), "", 2)
			}
			o.stallConnections(ctx, in, node, endless[:30<<10])
		}
	}
}

func (o *overloadRun) startPhase(in senders.Input, what string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.current = in.Name + ", " + what
	return o.current
}

// send sends copies of a message at the same time, and counts the results.
func (o *overloadRun) send(ctx context.Context, in senders.Input, node senders.Node, what string, message []byte, encoding string, copies int) {
	if ctx.Err() != nil {
		return
	}
	name := o.startPhase(in, what)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // some listeners stop reading
	defer cancel()
	var wg sync.WaitGroup
	for range copies {
		wg.Go(func() {
			result, err := in.Send(ctx, node, message, encoding)
			if err != nil {
				result = "closed or stalled"
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			o.results[name+": "+result]++
		})
	}
	wg.Wait()
}

// stallConnections keeps 3,000 connections open for a second, each in the middle of a line. They are opened
// before any sends, so that the node admits them while it has memory.
func (o *overloadRun) stallConnections(ctx context.Context, in senders.Input, node senders.Node, part []byte) {
	o.startPhase(in, "stalled connections")
	var conns []net.Conn
	for range 3000 {
		conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", in.Address(node))
		if err != nil {
			break
		}
		defer conn.Close()
		_ = conn.(*net.TCPConn).SetLinger(0)
		conns = append(conns, conn)
	}
	for _, conn := range conns {
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write(part)
	}
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
}
