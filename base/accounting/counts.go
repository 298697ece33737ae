// Package accounting counts the outcomes of the items that pass through a component. It also registers
// the metrics of a component, and reports its lasting faults.
//
//	component ── Add ──► Ledger ── Report ──► Balance ── Merge ──► pages, divvy fleet top
//	pipeline ── Record ──┘  ├──── Diagnose ──► Finding ──────────► the list of problems
//	                        └──── ListFlows ─► Flow ─────────────► the rule for volume
//
// A Ledger has a total for each unit, and an account for each step: a stage, a rule or an
// endpoint. Components count once per batch.
//
// Listeners also count requests, and scrapers count scrapes, because the items of a failed one are
// unknown. A writer counts an item once for each endpoint, and as dropped only if all endpoints drop it.
//
// SumSignals counts an item as input once, at its source. Derived items, such as span metrics, are no
// input. An item that returns to its sender with a temporary error is neither input nor lost, because
// the sender can retry. An item that the cluster resolver routes to a peer counts once; with another
// resolver it is delivered, and may enter again. Removed components stay in the sums through an Archive.
//
// Invariant: in = out + dropped + failed + held. Only the outcomes are stored, so tests must
// compare In with the number of items that they have sent.
//
// Invariant: an idle account uses no memory for its history.
package accounting

import (
	"net/http"
	"strings"
	"time"
)

// A Unit is the plural noun for the items of an account.
type Unit string

// The units.
const (
	Samples    Unit = "samples"
	Lines      Unit = "lines"
	Profiles   Unit = "profiles"
	Spans      Unit = "spans"
	LogRecords Unit = "log records"
	DataPoints Unit = "data points"
	Items      Unit = "items" // of any signal of OpenTelemetry
	Requests   Unit = "requests"
	Scrapes    Unit = "scrapes"
	Targets    Unit = "targets" // of the current list, so they have no rates
)

// IsData reports whether u counts telemetry, and not the requests that bring it.
func (u Unit) IsData() bool { return u != Requests && u != Scrapes }

// Amounts are the outcomes of items, as counts or as rates.
type Amounts[N int64 | float64] struct {
	Out     N `json:"out"`
	Dropped N `json:"dropped"` // on purpose, by the configuration
	Failed  N `json:"failed"`
	Held    N `json:"held"`

	Created  N `json:"created,omitempty"`  // part of In: made by splitting or converting other items
	Merged   N `json:"merged,omitempty"`   // part of Out: joined with other items, or converted
	Returned N `json:"returned,omitempty"` // part of Failed: returned to the caller with an error that originated elsewhere
	Refused  N `json:"refused,omitempty"`  // part of Returned: the error is permanent, so the caller does not retry
	Errors   N `json:"errors,omitempty"`   // failures after which the item continues
	Misses   N `json:"misses,omitempty"`   // items that the expression of a stage does not match; they continue
}

// Counts are numbers of items, and Rates are items per second.
type (
	Counts = Amounts[int64]
	Rates  = Amounts[float64]
)

// In returns the items that have entered.
func (a Amounts[N]) In() N { return max(0, a.Out+a.Dropped+a.Failed+a.Held) }

// Forwarded returns the items that the next component has received.
func (a Amounts[N]) Forwarded() N { return a.Out - a.Merged }

// Lost returns the failed items that have not gone back to their sender.
func (a Amounts[N]) Lost() N { return max(0, a.Failed-a.Returned) }

// Plus returns a + b.
func (a Amounts[N]) Plus(b Amounts[N]) Amounts[N] { return a.addMultiple(b, 1) }

func (a Amounts[N]) times(k N) Amounts[N] { return Amounts[N]{}.addMultiple(a, k) }

func (a Amounts[N]) minus(b Amounts[N]) Amounts[N] { return a.addMultiple(b, -1) }

func (a Amounts[N]) addMultiple(b Amounts[N], k N) Amounts[N] {
	return Amounts[N]{
		Out:      a.Out + k*b.Out,
		Dropped:  a.Dropped + k*b.Dropped,
		Failed:   a.Failed + k*b.Failed,
		Held:     a.Held + k*b.Held,
		Created:  a.Created + k*b.Created,
		Merged:   a.Merged + k*b.Merged,
		Returned: a.Returned + k*b.Returned,
		Refused:  a.Refused + k*b.Refused,
		Errors:   a.Errors + k*b.Errors,
		Misses:   a.Misses + k*b.Misses,
	}
}

// computeRates divides the growth of counts by its duration. Only Held may be negative: other
// counts shrink if a reload removes an endpoint.
func computeRates(c Counts, d time.Duration) Rates {
	if d <= 0 {
		return Rates{}
	}

	rate := func(n int64) float64 { return float64(max(n, 0)) / d.Seconds() }
	return Rates{
		Out:      rate(c.Out),
		Dropped:  rate(c.Dropped),
		Failed:   rate(c.Failed),
		Held:     float64(c.Held) / d.Seconds(),
		Created:  rate(c.Created),
		Merged:   rate(c.Merged),
		Returned: rate(c.Returned),
		Refused:  rate(c.Refused),
		Errors:   rate(c.Errors),
		Misses:   rate(c.Misses),
	}
}

// InvalidInput is the Failure.Status of data that its sender has encoded wrongly.
const InvalidInput = http.StatusBadRequest

// A Failure describes the last item of an account that failed or caused an error.
type Failure struct {
	At      time.Time `json:"at"`
	Node    string    `json:"node,omitempty"`
	Error   string    `json:"error"`
	Example string    `json:"example,omitempty"` // identifies the item: its labels, service or sender
	Content string    `json:"content,omitempty"` // of the item; only live debugging may show it

	// Failures that differ in these fields are separate problems.
	Subject string `json:"-"` // the job, or the path of a request
	Status  int    `json:"-"` // of HTTP or gRPC; in other protocols, InvalidInput or 0
}

// MaxTextBytes is the length at which the texts of a Failure are truncated.
const MaxTextBytes = 2000

func truncateText(text string) string {
	if len(text) > MaxTextBytes {
		text = text[:MaxTextBytes] + "…"
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
