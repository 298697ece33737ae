package zookeeper

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	promzk "github.com/prometheus/prometheus/discovery/zookeeper"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// A recorder keeps the log and the last targets of a running Discoverer.
type recorder struct {
	mu        sync.Mutex
	log       strings.Builder
	addresses []string
}

func (r *recorder) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

// check waits for the given time, and compares the addresses and the new lines of the log.
func (r *recorder) check(t *testing.T, wait time.Duration, wantLog string, want ...string) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.addresses, want) {
		t.Errorf("the targets are %q, want %q", r.addresses, want)
	}
	if log := r.log.String(); !strings.Contains(log, wantLog) {
		t.Errorf("the log does not contain %q:\n%s", wantLog, log)
	}
	r.log.Reset()
}

// startDiscoverer watches /nerve until the test ends. It needs a synctest bubble.
func startDiscoverer(t *testing.T, s *fakeServer) *recorder {
	r := &recorder{}
	config := &promzk.NerveSDConfig{Servers: []string{"127.0.0.1"}, Paths: []string{"/nerve"}, Timeout: model.Duration(10 * time.Second)}
	d := NewDiscoverer(config, slog.New(slog.NewTextHandler(r, nil)))
	d.dial = s.dial
	ctx, cancel := context.WithCancel(context.Background())
	updates := make(chan []*targetgroup.Group)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(updates)
		d.Run(ctx, updates)
	})
	wg.Go(func() {
		for groups := range updates {
			r.mu.Lock()
			r.addresses = nil
			for _, target := range groups[0].Targets {
				r.addresses = append(r.addresses, string(target[model.AddressLabel]))
			}
			r.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		cancel()
		wg.Wait()
		time.Sleep(5 * time.Second) // the client stops after its own timers
	})
	return r
}

func newServerWithMember() *fakeServer {
	return &fakeServer{nodes: map[string]string{"/nerve": "", "/nerve/a": `{"host":"a","port":1}`}}
}

func TestTargetsFollowRandomChanges(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			s := &fakeServer{nodes: map[string]string{"/nerve": "", "/nerve/0": "", "/nerve/1": ""}}
			r := startDiscoverer(t, s)
			members := map[string]string{}
			for step := range 60 {
				name := fmt.Sprintf("/nerve/%d/%d", rnd.IntN(2), rnd.IntN(3))
				if members[name] != "" && rnd.IntN(2) == 0 {
					s.deleteNode(name)
					delete(members, name)
				} else {
					s.setNode(name, fmt.Sprintf(`{"host":"h","port":%d}`, step))
					members[name] = fmt.Sprint("h:", step)
				}
				if rnd.IntN(20) == 0 {
					s.setDown(false)
				}
				if rnd.IntN(5) == 0 {
					var want []string
					for _, name := range slices.Sorted(maps.Keys(members)) {
						want = append(want, members[name])
					}
					r.check(t, 20*time.Second, "", want...)
				}
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}

func TestTargetsSurviveAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServerWithMember()
		r := startDiscoverer(t, s)
		r.check(t, 0, "", "a:1")
		s.setDown(true)
		s.setNode("/nerve/b", `{"host":"b","port":2}`)
		s.deleteNode("/nerve/a")
		r.check(t, time.Minute, "connection refused", "a:1")
		s.setDown(false)
		r.check(t, 15*time.Second, "", "b:2")
	})
}

func TestMissingPathIsReportedAndReadLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{nodes: map[string]string{}}
		r := startDiscoverer(t, s)
		r.check(t, 0, "the path /nerve does not exist")
		s.setNode("/nerve", `{"host":"a","port":1}`)
		r.check(t, retryInterval, "", "a:1")
	})
}

func TestAnotherKindOfServerIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServerWithMember()
		s.replaced = map[int][]byte{0: []byte("HTTP/1.1 400 Bad Request\r\n\r\n")}
		startDiscoverer(t, s).check(t, 10*time.Second, `starting with \"HTTP\"; check that this is ZooKeeper's client port`, "a:1")
	})
}

func TestSilentServerIsReportedAfterTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServerWithMember()
		s.replaced = map[int][]byte{0: nil}
		startDiscoverer(t, s).check(t, 15*time.Second, "i/o timeout", "a:1")
	})
}

func TestMemberLabels(t *testing.T) {
	f := func(parse memberParser, data string, want model.LabelSet) {
		t.Helper()
		if diff := cmp.Diff(want, parse([]byte(data), "/p")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", data, diff)
		}
	}
	f(parseNerveMember, "", nil)
	f(parseServersetMember, `{"shard":"one"}`, nil)
	f(parseNerveMember, `{"host":"::1","port":80,"name":"web"}`, model.LabelSet{
		"__address__": "[::1]:80", "__meta_nerve_path": "/p",
		"__meta_nerve_endpoint_host": "::1", "__meta_nerve_endpoint_port": "80", "__meta_nerve_endpoint_name": "web",
	})
	f(parseServersetMember, `{"serviceEndpoint":{"host":"a","port":80},"additionalEndpoints":{"http-admin":{"host":"b","port":81}},"status":"ALIVE","shard":3}`, model.LabelSet{
		"__address__": "a:80", "__meta_serverset_path": "/p", "__meta_serverset_status": "ALIVE", "__meta_serverset_shard": "3",
		"__meta_serverset_endpoint_host": "a", "__meta_serverset_endpoint_port": "80",
		"__meta_serverset_endpoint_host_http_admin": "b", "__meta_serverset_endpoint_port_http_admin": "81",
	})
}

// The input replaces one frame of the server. A new session must find the target afterwards.
func FuzzServerResponse(f *testing.F) {
	stat := make([]byte, 68)
	f.Add(uint8(0), []byte("SSH-2.0-OpenSSH_9.2\r\n"))
	f.Add(uint8(0), encodeFrame(0, 0, 0, 1, "timeout of 0"))
	f.Add(uint8(0), encodeFrame(0, 10000, 0, 1, 1<<30))
	f.Add(uint8(1), encodeFrame())
	f.Add(uint8(1), encodeFrame(1, 0, 0, 0, 1<<30))
	f.Add(uint8(1), encodeFrame(1, 0, 0, 0, -1, stat))
	f.Add(uint8(2), encodeFrame(2, 0, 0, 0, 1<<26))
	f.Add(uint8(2), encodeFrame(2, 0, 0, 0, -1, stat))
	f.Add(uint8(2), encodeFrame(2, 0, 0, 0, 2, "a", "b", stat))
	f.Add(uint8(3), encodeFrame(3, 0, 0, 0, `{"host":"b","port":2}`, stat))
	f.Add(uint8(5), encodeFrame(-1, -1, -1, 0, 2, 3, "/nerve/a"))
	f.Fuzz(func(t *testing.T, frame uint8, input []byte) {
		fuzztest.CheckAllocation(t, len(input), func() {
			synctest.Test(t, func(t *testing.T) {
				s := newServerWithMember()
				s.replaced = map[int][]byte{int(frame % 6): input}
				r := startDiscoverer(t, s)
				time.Sleep(4 * time.Second)
				s.mu.Lock()
				s.replaced = nil
				s.mu.Unlock()
				s.setDown(false)
				r.check(t, 20*time.Second, "", "a:1")
			})
		})
	})
}
