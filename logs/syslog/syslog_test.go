package syslog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/relabel"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testTimeout bounds each wait. A passing test never reaches it.
const testTimeout = 20 * time.Second

// waitFor polls ok every millisecond until it is true.
func waitFor(t testing.TB, description string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(testTimeout); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("%s: not within %s", description, testTimeout)
		}
	}
}

// A recorder is a sink that records lines, unless fail is set.
type recorder struct {
	mu    sync.Mutex
	got   []string
	times []int64
	fail  error
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fail != nil {
		return r.fail
	}
	for _, e := range list {
		r.got = append(r.got, fmt.Sprintf("%s %s", e.Stream.Labels, e.Line))
		r.times = append(r.times, e.Time)
	}
	return nil
}

func (r *recorder) lines() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func (r *recorder) failWith(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail = err
}

// mapAll is the rule of the manual that keeps all labels.
func mapAll() []*relabel.Config {
	r := relabel.DefaultRelabelConfig
	r.Action = relabel.LabelMap
	r.Regex = relabel.MustNewRegexp("__syslog_(.+)")
	r.NameValidationScheme = 2
	return []*relabel.Config{&r}
}

// newTestConfig configures a listener on a free port.
func newTestConfig(udp bool, kind Kind) Config {
	return Config{
		Address: "127.0.0.1:0", UDP: udp, Format: Format{Kind: kind}, MaxMessage: 200, Idle: testTimeout, Grace: testTimeout,
		Metrics: NewMetrics(nil, nil), Log: slog.New(slog.DiscardHandler),
		Names: NewNames(2, func(context.Context, string) ([]string, error) { return []string{"sender."}, nil }),
	}
}

// startListener runs a listener until the test ends, or stop is called.
func startListener(t testing.TB, l *Listener) (address string, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { l.Run(ctx); close(done) }()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	waitFor(t, "it listens", func() bool { return l.Status().Ready })
	return l.Status().Address, stop
}

// send writes text in one connection, or datagram.
func send(t testing.TB, network, address, text string) {
	t.Helper()
	conn, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

// Messages arrive over TCP and UDP with the labels that rules use. An unparsable message arrives
// unchanged, and is labelled and counted.
func TestValidAndInvalidMessagesAreForwarded(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		next, cfg := &recorder{}, newTestConfig(network == "udp", RFC5424)
		cfg.Labels = map[string]string{"job": "syslog"}
		cfg.LabelData = true
		cfg.IncomingTime = true
		address, stop := startListener(t, New(cfg, Route{Next: next, Rules: mapAll()}))
		long := "<13>1 - - - - - - " + strings.Repeat("x", 300)
		sent := []string{`<34>1 2003-10-11T22:14:15.003Z host su 7 ID47 [a.x@1 b="c"] text`, "no syslog \xff", "<13>1 - - - - - -", long}
		for _, text := range sent {
			send(t, network, address, text+"\n")
		}
		waitFor(t, "lines arrive", func() bool { return len(next.lines()) == 3 })
		stop()
		got := next.lines()
		slices.Sort(got) // connections have no order
		from := `connection_hostname="sender.", connection_ip_address="127.0.0.1", job="syslog"`
		want := []string{
			`{` + from + `, message_app_name="su", message_facility="auth", message_hostname="host", message_msg_id="ID47", message_proc_id="7", message_sd_a_x_1_b="c", message_severity="critical"} text`,
			`{` + from + `, message_facility="user", message_severity="notice", syslog_error="cut"} ` + long[18:200],
			`{` + from + `, syslog_error="not_parsed"} no syslog ` + "\xff",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", network, diff)
		}
		if !slices.Contains(next.times, time.Date(2003, 10, 11, 22, 14, 15, 3e6, time.UTC).UnixNano()) {
			t.Errorf("%s: the time of the message is lost: %d", network, next.times)
		}
		m := cfg.Metrics
		e := testutil.ToFloat64(m.entries)
		p := testutil.ToFloat64(m.errors)
		n := testutil.ToFloat64(m.empty)
		c := testutil.ToFloat64(m.truncated)
		if e != 3 || p != 1 || n != 1 || c != 1 {
			t.Errorf("%s: counted %v lines, %v not parsed, %v empty, %v cut", network, e, p, n, c)
		}
	}
}

func TestUnusedLabelsCreateNoStreams(t *testing.T) {
	l := New(newTestConfig(false, RFC5424), Route{})
	batch := l.newBatchBuilder()
	batch.startBatch()
	for i := range 3 {
		batch.addMessage(fmt.Appendf(nil, "<%d>1 - h a %d - - x", i, i), false)
	}
	if batch.list[0].Stream != batch.list[2].Stream {
		t.Error("equal labels are several streams")
	}
	l.Update(Route{Rules: mapAll()})
	batch.startBatch()
	batch.addMessage([]byte("<1>1 - h a 1 - - x"), false)
	batch.addMessage([]byte("<1>1 - h a 2 - - x"), false)
	if len(batch.list) != 5 || batch.list[3].Stream == batch.list[4].Stream {
		t.Error("labels that rules use do not separate streams")
	}
}

func TestArgumentsOfMessages(t *testing.T) {
	f := func(change func(*Config), message string, want ...string) {
		t.Helper()
		cfg := newTestConfig(false, RFC5424)
		change(&cfg)
		batch := New(cfg, Route{}).newBatchBuilder()
		batch.startBatch()
		batch.addMessage([]byte(message), false)
		var got []string
		for _, e := range batch.list {
			got = append(got, string(e.Line))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", message, diff)
		}
	}
	f(func(*Config) {}, "<1>1 - - - - - -")
	f(func(c *Config) { c.AllowEmpty = true }, "<1>1 - - - - - -", "")
	f(func(c *Config) { c.AllowEmpty = true }, `<1>1 - - - - - [a b="c"]`, "")
	f(func(c *Config) { c.Whole = true }, `<1>1 - - - - - [a b="c"]`, `<1>1 - - - - - [a b="c"]`)
	f(func(c *Config) { c.Whole = true }, "<1>1 - - - - - -")
	f(func(c *Config) { c.Whole = true }, "<1>1 - - - - - - x\n", "<1>1 - - - - - - x")
	f(func(c *Config) { c.Format.Kind, c.AllowEmpty = RFC3164, true }, "<1>Jan  1 00:00:00 ")
	f(func(c *Config) { c.Format.Kind = Raw }, "<1>a b\r\n", "a b")
}

// Brackets that are not structured data contain the event, so the whole message is forwarded.
// Structured data without text becomes the line.
func TestEventInBracketsIsForwarded(t *testing.T) {
	const header = "<134>1 - gw1 CheckPoint 4711 - "
	f := func(rest, want string) {
		t.Helper()
		batch := New(newTestConfig(false, RFC5424), Route{}).newBatchBuilder()
		batch.startBatch()
		batch.addMessage([]byte(header+rest), false)
		got := ""
		for _, e := range batch.list {
			got += fmt.Sprintf("%s %s", e.Stream.Labels, e.Line)
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", rest, got, want)
		}
	}
	for _, rest := range []string{
		`[action:"Drop"; src:"192.0.2.7"]`, `[action:"Drop"] text`, `[a="b" c="d"]`, `[a b="c"][link is down]`, `[a b="c" d]`,
	} {
		f(rest, `{syslog_error="not_parsed"} `+header+rest)
	}
	f(`[a@1 b="c\"]" d=""][e] text`, "{} text")
	f(`[a@1 b="c"]`, `{} [a@1 b="c"]`)
	f(`[a@1 b="c"][link-down] `, `{} [a@1 b="c"][link-down]`)
	f(`-`, "")
}

func TestRecurringMessageTimesStayDistinct(t *testing.T) {
	cfg := newTestConfig(false, RFC5424)
	cfg.IncomingTime = true
	batch := New(cfg, Route{}).newBatchBuilder()
	batch.startBatch()
	for _, second := range []string{"05", "06", "05"} {
		batch.addMessage([]byte("<1>1 2020-01-01T00:00:"+second+"Z h a - - - x"), false)
	}
	if d := batch.list[2].Time - batch.list[0].Time; d != 1 {
		t.Errorf("equal messages are %d ns apart; want 1", d)
	}
}

// Equal messages of one second stay several lines.
func TestEqualMessagesGetDistinctTimes(t *testing.T) {
	cfg := newTestConfig(false, RFC3164)
	cfg.IncomingTime = true
	batch := New(cfg, Route{}).newBatchBuilder()
	batch.startBatch()
	for _, second := range []string{"05", "05", "05", "06"} {
		batch.addMessage([]byte("<1>Jan  1 2026 00:00:"+second+" h a: x"), false)
	}
	for i, want := range []int64{0, 1, 2, 1e9} {
		if got := batch.list[i].Time - batch.list[0].Time; got != want {
			t.Errorf("line %d is %d ns after the first; want %d", i, got, want)
		}
	}
}

// While the sink rejects lines, the lines and TCP senders wait, and the status reports it.
func TestLinesWaitForTheSink(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		next := &recorder{fail: errors.New("disk full")}
		l := New(newTestConfig(network == "udp", Raw), Route{Next: next})
		address, _ := startListener(t, l)
		send(t, network, address, "one\n")
		waitFor(t, "the problem is reported", func() bool { return strings.Contains(l.Status().Problem, "cannot forward lines: disk full") })
		if s := l.Status(); s.Waiting.IsZero() || s.Lines != 0 {
			t.Errorf("while lines wait, the status is %+v", s)
		}
		send(t, network, address, "two\n")
		next.failWith(nil)
		waitFor(t, "lines arrive", func() bool {
			s := l.Status()
			return len(next.lines()) == 2 && s.Problem == "" && s.Lines == 2 && s.Waiting.IsZero()
		})
	}
}

// At shutdown, received messages are forwarded, or counted as lost if the sink rejects them.
func TestShutdownForwardsReceivedMessages(t *testing.T) {
	next := &recorder{}
	address, stop := startListener(t, New(newTestConfig(false, RFC3164), Route{Next: next}))
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = conn.Write([]byte("<1>Jan  1 00:00:00 h a: first\n"))
	waitFor(t, "a line arrives", func() bool { return len(next.lines()) == 1 })
	_, _ = conn.Write([]byte("<1>Jan  1 00:00:00 h a: second\n<1>Jan  1 00:00:00 h a: no newline"))
	send(t, "tcp", address, "<1>Jan  1 00:00:00 h a: not accepted yet\n")
	stop()
	got := next.lines()
	slices.Sort(got) // connections have no order
	if diff := cmp.Diff([]string{"{} first", "{} no newline", "{} not accepted yet", "{} second"}, got); diff != "" {
		t.Error(diff)
	}

	cfg := newTestConfig(false, Raw)
	cfg.Grace = time.Millisecond
	l := New(cfg, Route{Next: &recorder{fail: errors.New("full")}})
	address, stop = startListener(t, l)
	send(t, "tcp", address, "x\n")
	waitFor(t, "it waits", func() bool { return l.Status().Problem != "" })
	stop()
	if n := testutil.ToFloat64(cfg.Metrics.lost); n != 1 {
		t.Errorf("%v lines are counted as lost", n)
	}
}

// An address in use is reported, and retried until it is free.
func TestListensWhenTheAddressIsFree(t *testing.T) {
	taken, err := net.Listen("tcp", testnet.ReserveAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	cfg := newTestConfig(false, Raw)
	cfg.Address = taken.Addr().String()
	l := New(cfg, Route{})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { l.Run(ctx); close(done) }()
	waitFor(t, "the problem is reported", func() bool { return strings.Contains(l.Status().Problem, "address already in use") })
	_ = taken.Close()
	waitFor(t, "it listens", func() bool { return l.Status().Ready && l.Status().Problem == "" })
	cancel()
	<-done
}

// An idle connection is closed, and a long message without a newline is truncated.
func TestConnectionsAreBounded(t *testing.T) {
	next, cfg := &recorder{}, newTestConfig(false, Raw)
	address, _ := startListener(t, New(cfg, Route{Next: next}))
	send(t, "tcp", address, strings.Repeat("x", 3<<20)+"\nend")
	waitFor(t, "lines arrive", func() bool { return len(next.lines()) == 2 })
	if got := next.lines(); len(got[0]) != len(`{syslog_error="cut"} `)+200 || got[1] != "{} end" {
		t.Errorf("got %d bytes and %q", len(got[0]), got[1])
	}
	cfg.Idle = 10 * time.Millisecond
	address, _ = startListener(t, New(cfg, Route{Next: next}))
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("a silent connection stays open")
	}
}

// A buffer grows while reads fill it, and no further than it must.
func TestBuffersGrowAndShrink(t *testing.T) {
	l := New(newTestConfig(false, Raw), Route{})
	buf, n := make([]byte, initialBuffer), 0
	for range 10 {
		buf, n = l.resizeBuffer(t.Context(), buf, buf[:10], true, new(memory.Reservation))
	}
	if len(buf) != largeBuffer || n != 10 {
		t.Errorf("%d bytes, %d of them used", len(buf), n)
	}
	if buf, _ = l.resizeBuffer(t.Context(), buf, nil, false, new(memory.Reservation)); len(buf) != initialBuffer {
		t.Errorf("%d bytes after a small read", len(buf))
	}
}

// Each name is looked up once, and the cache is bounded.
func TestNamesAreCached(t *testing.T) {
	lookups := 0
	var mu sync.Mutex
	n := NewNames(2, func(_ context.Context, addr string) ([]string, error) {
		mu.Lock()
		defer mu.Unlock()
		lookups++
		if addr == "10.0.0.3" {
			return nil, errors.New("unknown")
		}
		return []string{"a" + addr, "b"}, nil
	})
	ips := []datagramPart{{from: toAddr(net.IPv4(10, 0, 0, 1))}, {from: toAddr(net.IPv4(10, 0, 0, 1))}, {from: toAddr(net.IPv4(10, 0, 0, 3))}}
	for range 2 {
		got := n.resolveSenders(t.Context(), ips)
		if got[ips[0].from] != "a10.0.0.1,b" || got[ips[2].from] != "" {
			t.Errorf("got %v", got)
		}
	}
	n.resolveAddrs(t.Context(), toAddr(net.IPv4(10, 0, 0, 4)))
	if lookups != 3 || len(n.cache) != 2 {
		t.Errorf("%d lookups, %d cached names", lookups, len(n.cache))
	}
	if got := (*Names)(nil).resolveAddrs(t.Context(), ips[0].from); got[0] != "" {
		t.Errorf("a nil Names returned %q", got)
	}
}

// The kernel eventually drops datagrams that the sink does not accept, and Dropped reports them.
func TestKernelDropsAreCounted(t *testing.T) {
	testenv.RequireLinux(t, "the count of dropped datagrams")
	cfg := newTestConfig(true, Raw)
	cfg.MaxMessage, cfg.Grace = 60_000, time.Millisecond
	l := New(cfg, Route{Next: &recorder{fail: errors.New("full")}})
	address, _ := startListener(t, l)
	if n := l.Dropped(); n != 0 {
		t.Errorf("%v datagrams are dropped before one came", n)
	}
	conn, err := net.Dial("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	large := make([]byte, 60_000)
	waitFor(t, "datagrams are dropped", func() bool {
		for range 50 {
			_, _ = conn.Write(large)
		}
		return l.Dropped() > 0
	})
}

func BenchmarkIntake(b *testing.B) {
	l := New(newTestConfig(false, RFC5424), Route{Rules: mapAll()})
	batch := l.newBatchBuilder()
	message := []byte(`<165>1 2003-10-11T22:14:15.003Z mymachine.example.com evntslog 1234 ID47 - ` + strings.Repeat("x", 120) + "\n")
	data := []byte(strings.Repeat(string(message), 100))
	fr := framer{max: 8192, delimiter: '\n'}
	b.ReportAllocs()
	for b.Loop() {
		batch.startBatch()
		batch.addFrames(&fr, data, false)
		if len(batch.list) != 100 {
			b.Fatal(len(batch.list))
		}
		_ = batch.flush(b.Context())
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*100), "ns/line")
}
