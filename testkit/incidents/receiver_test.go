package incidents

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// failingName is the name of the series to which a fault applies.
const failingName = "sessions"

// An item is a sample, a line, a span or a profile.
type item struct {
	tenant, target, name string
	id                   int
	time                 int64 // Unix ms
}

func (i item) isFailing() bool { return i.name == failingName }

func (i item) toLabels(nameLabel string) labels.Labels {
	b := labels.NewBuilder(labels.FromStrings(nameLabel, i.name, "instance", i.target, "id", strconv.Itoa(i.id)))
	return b.Set("__tenant_id__", i.tenant).Labels()
}

// String is the content of a line, a span or a profile.
func (i item) String() string { return fmt.Sprintf("<%s %s %d %d>", i.target, i.name, i.id, i.time) }

// itemText matches the results of item.String in an uncompressed request.
var itemText = regexp.MustCompile(`<(\w+) (\w+) (\d+) (\d+)>`)

func findItems(tenant string, body []byte) (list []item) {
	for _, m := range itemText.FindAllStringSubmatch(string(body), -1) {
		id, _ := strconv.Atoi(m[3])
		at, _ := strconv.ParseInt(m[4], 10, 64)
		list = append(list, item{tenant: tenant, target: m[1], name: m[2], id: id, time: at})
	}
	return list
}

// A faultKind is a column of the table.
type faultKind string

const (
	invalidItems  faultKind = "invalid items"
	oldItems      faultKind = "old items"
	seriesLimit   faultKind = "series limit"
	seriesRate    faultKind = "rate limit of a series"
	failingItems  faultKind = "failing items"
	failingTenant faultKind = "failing tenant"
	lostRequest   faultKind = "lost request"
)

var faultKinds = []faultKind{invalidItems, oldItems, seriesLimit, seriesRate, failingItems, failingTenant, lostRequest}

func (k faultKind) isLoss() bool { return k == invalidItems || k == oldItems || k == seriesLimit }

// A fault is the response to a request with failing items.
type fault struct {
	name       string
	kind       faultKind
	reply      receivers.Reply // "{series}" in its text stands for the last failing item
	storesRest bool
	isFinal    bool // the sender has no reason for further requests
	hangs      bool

	outOfOrder receivers.Reply // to a sample that is older than the newest of its series
}

// rejectAs returns the fault of a receiver of samples, with the texts of its model.
func rejectAs(kind receivers.Kind, cause receivers.Cause, s signal) fault {
	findReply := func(cause receivers.Cause) receivers.Reply {
		all := receivers.Rejection{Series: func(string) bool { return true }, Cause: cause}
		model := receivers.New(receivers.Config{Kind: kind, Rejections: []receivers.Rejection{all}})
		return model.Write(receivers.Request{Version: s.version, Points: []receivers.Point{{Series: "{series}"}}})
	}

	isAtomic := kind.Name == receivers.Prometheus.Name && s.version == 1
	kinds := map[receivers.Cause]faultKind{receivers.BadLabel: invalidItems, receivers.SeriesLimit: seriesLimit}
	return fault{
		kind:       cmp.Or(kinds[cause], oldItems),
		name:       kind.Name + "/" + string(cause),
		reply:      findReply(cause),
		storesRest: !isAtomic,
		isFinal:    !isAtomic,
		outOfOrder: findReply(receivers.OutOfOrder),
	}
}

var (
	unknownText   = fault{name: "unknown text", kind: invalidItems, reply: receivers.Reply{Status: 400, Text: "no"}}
	internalError = fault{name: "500", kind: failingItems, reply: receivers.Reply{Status: 500, Text: "panic"}}
	invalidStream = fault{name: "invalid stream", kind: invalidItems, reply: receivers.Reply{Status: 400, Text: "couldn't parse labels: 1:2"}}

	oneHang = fault{name: "one hang", kind: lostRequest, hangs: true, reply: receivers.Reply{Status: 504}}

	tooOld = fault{name: "too old", kind: oldItems, storesRest: true, isFinal: true, reply: receivers.Reply{
		Status: 400,
		Text:   "entry for stream '{series}' has timestamp too old",
	}}
	activeSeries = fault{name: "active series", kind: seriesLimit, storesRest: true, isFinal: true, reply: receivers.Reply{
		Status: 429,
		Text:   "Maximum active series limit exceeded (5000/5000)",
	}}
	streamLimit = fault{name: "stream limit", kind: seriesLimit, storesRest: true, isFinal: true, reply: receivers.Reply{
		Status: 429,
		Text:   "maximum active stream limit exceeded when trying to create stream {series}",
	}}
	streamRate = fault{name: "stream rate", kind: seriesRate, storesRest: true, reply: receivers.Reply{
		Status: 429,
		Text:   "Per stream rate limit exceeded (limit: 3MB/sec) while attempting to ingest for stream '{series}' totaling 1MB",
	}}

	tenantFaults = []fault{
		{name: "401", reply: receivers.Reply{Status: 401}},
		{name: "429", reply: receivers.Reply{Status: 429, RetryAfter: 20 * time.Second}},
		{name: "503", reply: receivers.Reply{Status: 503}},
		{name: "hang", reply: receivers.Reply{Status: 504}, hangs: true},
		internalError,
	}
)

// A receiver records when it has stored each item.
type receiver struct {
	fault    fault
	latency  time.Duration
	isStrict bool
	status   func() deliver.Status // of the writer

	mu        sync.Mutex
	isFailing func(item) bool
	isDown    bool
	lateBy    time.Duration // of the next response
	requests  int           // since the incident began
	storedAt  map[item]time.Time
	newest    map[item]int64 // by item without its time
}

func newReceiver(f fault, latency time.Duration, isStrict bool) *receiver {
	f.outOfOrder = cmp.Or(f.outOfOrder, receivers.Reply{Status: 400, Text: string(receivers.OutOfOrder)})
	return &receiver{
		fault:     f,
		latency:   latency,
		isStrict:  isStrict,
		isFailing: func(item) bool { return false },
		storedAt:  map[item]time.Time{},
		newest:    map[item]int64{},
	}
}

func (r *receiver) beginIncident() { r.setFailing(item.isFailing) }

// setFailing selects the items to which the fault applies, ends an outage, and resets the requests.
func (r *receiver) setFailing(isFailing func(item) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.isFailing = isFailing
	r.isDown = false
	r.requests = 0
}

func (r *receiver) beginOutage() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isDown = true
}

// respondLate delays the response to the next request, whose items are stored, and resets the requests.
func (r *receiver) respondLate(delay time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.lateBy = delay
	r.requests = 0
}

func (r *receiver) takeDelay() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	delay := r.lateBy
	r.lateBy = 0
	return delay
}

// write handles a request.
func (r *receiver) write(ctx context.Context, items []item) receivers.Reply {
	backoff.Sleep(ctx, r.latency)

	reply := r.store(items)
	backoff.Sleep(ctx, r.takeDelay())
	if r.fault.hangs && reply.Status == r.fault.reply.Status {
		backoff.Sleep(ctx, time.Minute)
	}
	return reply
}

func (r *receiver) store(items []item) receivers.Reply {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.requests++
	if r.isDown {
		return receivers.Reply{Status: http.StatusServiceUnavailable}
	}

	reply := receivers.Reply{Status: http.StatusNoContent}
	var valid []item
	var named item
	for _, i := range slices.Backward(items) { // the first error decides
		switch {
		case r.isFailing(i):
			reply, named = r.fault.reply, i
		case r.isStrict && i.time < r.newest[i.withoutTime()]:
			reply, named = r.fault.outOfOrder, i
		default:
			valid = append(valid, i)
		}
	}

	reply.Text = strings.ReplaceAll(reply.Text, "{series}", named.toLabels("name").String())
	if !reply.OK() && r.fault.kind == lostRequest {
		r.isFailing = func(item) bool { return false }
	}
	if !reply.OK() && !r.fault.storesRest {
		return reply
	}

	for _, i := range valid {
		r.newest[i.withoutTime()] = max(r.newest[i.withoutTime()], i.time)
		r.storedAt[i] = cmp.Or(r.storedAt[i], time.Now())
	}
	reply.Written.Samples = len(valid)
	return reply
}

func (i item) withoutTime() item {
	i.time = 0
	return i
}

// measure returns how many of the items are missing, and the greatest age of the others on arrival.
func (r *receiver) measure(items []item) (missing int, age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, i := range items {
		at, isStored := r.storedAt[i]
		if !isStored {
			missing++
			continue
		}
		age = max(age, at.Sub(time.UnixMilli(i.time)))
	}
	return missing, age
}

// countReported returns the number of items that the writer reports as lost.
func (r *receiver) countReported() (sum int) {
	for _, n := range r.status().Dropped {
		sum += int(n)
	}
	return sum
}

func (r *receiver) countRequests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests
}

const receiverURL = "http://10.0.0.1:80"

// serve serves r over HTTP until the test ends.
func (r *receiver) serve(t *testing.T, decode func(tenant string, body []byte) []item) httpsend.DialFunc {
	handle := func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}

		reply := r.write(req.Context(), decode(req.Header.Get("X-Scope-OrgID"), body))
		if reply.RetryAfter > 0 {
			w.Header().Set("Retry-After", fmt.Sprint(reply.RetryAfter.Seconds()))
		}
		if strings.Contains(req.Header.Get("Content-Type"), "v2") {
			w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(reply.Written.Samples))
		}
		w.WriteHeader(reply.Status)
		_, _ = io.WriteString(w, reply.Text)
	}

	network := testnet.New()
	listener := network.Listen("10.0.0.1:80")
	server := &http.Server{Handler: http.HandlerFunc(handle)}
	go func() { _ = server.Serve(listener) }()

	t.Cleanup(func() { _ = server.Close() })
	return network.Dialer("10.0.0.2")
}
