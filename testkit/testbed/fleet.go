package testbed

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"
	"unique"
)

// FleetConfig configures a Fleet.
type FleetConfig struct {
	Targets     int  // 0: 1
	Series      int  // per target, without testbed_scrapes_total; 0: 100
	Defective   int  // number of extra series on target 0, with the label defect="1"
	Hosts       int  // spread the targets over that many addresses 127.0.1.1, …; 0: one address
	Gzip        bool // respond with gzip if the client accepts it
	OpenMetrics bool // respond in OpenMetrics 1.0 if the client accepts it
	Protobuf    bool // respond in protobuf; one series in nine is a native histogram
	Precompress bool // with Gzip: compress all pages at the start, so that the first scrapes do not time out
	Kube        bool // expose pod metrics, like kube-state-metrics, instead of application metrics
	Renew       int  // with Kube: scrapes in which all pods are replaced, one after the other; 0: never

	// Replicas is the number of targets with the same label service. If it is set, all series are
	// counters or parts of histograms, and none falls in the first 900 scrapes.
	Replicas int
}

// A Fleet is a set of targets behind one http.Handler:
//
//	/t/<n>/metrics   the exposition of target n
//	/sd              all targets, in the format of HTTP service discovery
//
// It is safe for concurrent use.
type Fleet struct {
	cfg     FleetConfig
	targets []*target
}

// A Scrape is one scrape that a target served.
type Scrape struct {
	Target string
	Seq    uint64    // from 1
	Time   time.Time // arrival of the request
	By     string    `json:",omitempty"` // value of NodeHeader in the request
}

// NodeHeader is the request header in which a collector may send its node name.
const NodeHeader = "X-Node"

// A Group is a target group of HTTP or file service discovery.
type Group struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// NewFleet renders the targets of cfg. It does not listen on any port.
func NewFleet(cfg FleetConfig) *Fleet {
	if cfg.Targets == 0 {
		cfg.Targets = 1
	}
	if cfg.Series == 0 {
		cfg.Series = 100
	}

	f := &Fleet{cfg: cfg, targets: make([]*target, cfg.Targets)}
	for i := range f.targets {
		f.targets[i] = newTarget(cfg, i)
	}
	return f
}

// Series returns the number of series that the whole fleet exposes.
func (f *Fleet) Series() int {
	return f.cfg.Targets*(f.cfg.Series+1) + f.cfg.Defective
}

// increasePerRound returns the sum of the increases of all values if each target is scraped once.
func (f *Fleet) increasePerRound() (sum float64) {
	for _, t := range f.targets {
		sum += t.body.increase + 1 // with testbed_scrapes_total
	}
	return sum
}

// SetMode sets the mode of target n, starting with its next scrape.
func (f *Fleet) SetMode(n int, m Mode) {
	t := f.targets[n]
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mode = m
}

// Scrapes returns the scrape history of target n, oldest first. It omits scrapes whose response
// could not be written.
func (f *Fleet) Scrapes(n int) []Scrape { return f.targets[n].servedScrapes() }

// Exposition returns the uncompressed text that target n serves for scrape seq in mode OK.
func (f *Fleet) Exposition(n int, seq uint64) []byte {
	t := f.targets[n]
	t.renderMu.Lock()
	defer t.renderMu.Unlock()

	t.body.patchValues(seq)
	return t.appendScrapeCount(t.appendBody(nil, seq, OK), seq, false)
}

// Answered returns the number of scrapes that the fleet has served.
func (f *Fleet) Answered() (scrapes int64) {
	for _, t := range f.targets {
		t.mu.Lock()
		scrapes += t.served
		t.mu.Unlock()
	}
	return scrapes
}

// Groups returns the service discovery groups of a fleet that listens on addr (host:port). The
// instance label is the name of the target.
func (f *Fleet) Groups(addr string) []Group {
	groups := make([]Group, len(f.targets))
	for i, t := range f.targets {
		groups[i] = Group{
			Targets: []string{f.targetAddress(addr, i)},
			Labels:  map[string]string{"instance": t.name, "__metrics_path__": metricsPath(i)},
		}
		if f.cfg.Replicas > 0 {
			groups[i].Labels["service"] = fmt.Sprintf("checkout-%03d", i/f.cfg.Replicas)
		}
	}
	return groups
}

// targetAddress returns host:port of target i.
func (f *Fleet) targetAddress(addr string, i int) string {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || f.cfg.Hosts == 0 {
		return addr
	}
	return net.JoinHostPort(loopbackHost(i%f.cfg.Hosts), port)
}

func metricsPath(i int) string { return "/t/" + strconv.Itoa(i) + "/metrics" }

// loopbackHost returns the i-th of the loopback addresses that a fleet spreads over.
func loopbackHost(i int) string { return fmt.Sprintf("127.0.%d.%d", 1+i/250, 1+i%250) }

// ServeHTTP handles scrapes and discovery requests.
func (f *Fleet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/sd" {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(f.Groups(r.Host))
		return
	}

	var n int
	if _, err := fmt.Sscanf(r.URL.Path, "/t/%d/metrics", &n); err != nil || n < 0 || n >= len(f.targets) {
		http.NotFound(w, r)
		return
	}
	f.targets[n].serve(w, r)
}

// minHistory is the minimum number of recent scrapes that a target retains.
const minHistory = 1 << 16

// A target is one member of a fleet.
type target struct {
	cfg  FleetConfig
	name string // t0007
	n    uint64 // 7

	renderMu sync.Mutex // held while a response is rendered and written
	body     *body
	gzipped  [][]byte // compressed variants of body, created on first use
	protobuf [][]byte // the same for protobuf
	buf      []byte

	mu      sync.Mutex // guards the fields below; never held while writing
	mode    Mode
	seq     uint64
	served  int64
	first   uint64         // sequence number of history[0]
	history []scrapeRecord // one record per scrape
}

// A scrapeRecord is an entry in the scrape history of a target.
type scrapeRecord struct {
	at   int64 // Unix ns; 0 if the scrape failed or is in progress
	node unique.Handle[string]
}

func newTarget(cfg FleetConfig, i int) *target {
	t := &target{cfg: cfg, name: fmt.Sprintf("t%04d", i), n: uint64(i), first: 1}
	t.body = renderBody(t.name, cfg)
	if i == 0 {
		t.body.addDefective(cfg.Defective)
	}

	if cfg.Gzip && cfg.Precompress {
		t.loadGzipped(0)
	}
	return t
}

// addDefective adds n gauges with a label that Fault.RejectLabel can match.
func (b *body) addDefective(n int) {
	if n == 0 {
		return
	}

	b.text = append(b.text, "# TYPE app_defective gauge\n"...)
	b.lines = b.lines[:len(b.lines)-1]
	for i := range n {
		b.lines = append(b.lines, len(b.text))
		b.text = fmt.Appendf(b.text, "app_defective{defect=\"1\",number=\"%d\"} 1\n", i)
	}
	b.lines = append(b.lines, len(b.text))
}

// startScrape assigns the next sequence number and returns it with the current mode.
func (t *target) startScrape() (seq uint64, m Mode) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.seq++
	if len(t.history) >= 2*minHistory {
		t.history = append(t.history[:0], t.history[minHistory:]...)
		t.first += minHistory
	}
	t.history = append(t.history, scrapeRecord{})
	return t.seq, t.mode
}

// finishScrape records that scrape seq, which arrived from node at the given time, was served.
func (t *target) finishScrape(seq uint64, at time.Time, node string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.served++
	if seq >= t.first {
		t.history[seq-t.first] = scrapeRecord{at.UnixNano(), unique.Make(node)}
	}
}

func (t *target) servedScrapes() []Scrape {
	t.mu.Lock()
	defer t.mu.Unlock()

	list := make([]Scrape, 0, len(t.history))
	for i, a := range t.history {
		if a.at != 0 {
			list = append(list, Scrape{t.name, t.first + uint64(i), time.Unix(0, a.at), a.node.Value()})
		}
	}
	return list
}
