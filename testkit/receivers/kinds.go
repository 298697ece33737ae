package receivers

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// A Cause is a reason for rejecting a point. Its text follows the errors of the Prometheus TSDB.
type Cause string

// The causes. The first four come from the Store.
const (
	OutOfOrder   Cause = "out of order sample"            // the series has a newer one
	Duplicate    Cause = "duplicate sample for timestamp" // the series has another value at that time
	OutOfBounds  Cause = "out of bounds"                  // older than the window
	LateExemplar Cause = "out of order exemplar"          // the series has a newer one
	BadLabel     Cause = "label value too long"           // rejected regardless of the timestamp
	SeriesLimit  Cause = "series limit"                   // a new series beyond the limit
	Crash        Cause = "internal error"                 // the series causes a server error, and the whole request is rolled back
)

// Error returns the text of c.
func (c Cause) Error() string { return string(c) }

// A Kind describes the observable behaviour of a receiver product. Its error texts may contain the
// placeholders {time}, {series} and {n} (the number of points rejected for the same cause).
type Kind struct {
	Name           string
	defaultCause   Cause // typical cause for which a series is rejected repeatedly
	atomicV1       bool  // accepts a version 1 request completely or not at all
	listsAllErrors bool  // a version 2 response lists every rejected point, not only the first
	limitsTenant   bool  // at its series limit it rejects whole requests, also those of existing series
	responses      map[Cause]errorResponse
}

type errorResponse struct {
	status     int
	text       string
	retryAfter time.Duration
}

// The kinds and their responses. The texts of Prometheus come from its write handler. For the
// others, the texts about late or old samples are quoted from user reports. The texts about
// duplicates, and the label texts of Cortex and Thanos, are approximations.
var (
	// Prometheus accepts a version 1 request completely or not at all, and reports the first error
	// without its series. It writes the valid part of a version 2 request.
	Prometheus = Kind{
		Name:           "prometheus",
		defaultCause:   OutOfOrder,
		atomicV1:       true,
		listsAllErrors: true,
		responses: map[Cause]errorResponse{
			OutOfOrder:   {status: 400, text: "out of order sample"},
			Duplicate:    {status: 400, text: "duplicate sample for timestamp"},
			OutOfBounds:  {status: 400, text: "out of bounds"},
			LateExemplar: {status: 400, text: "out of order exemplar"},
			BadLabel:     {status: 400, text: "invalid metric name or labels, got {series}"},
			SeriesLimit:  {status: 400, text: "series limit exceeded"},
		},
	}

	// Mimir writes the valid part and reports the first error, with a code.
	Mimir = Kind{Name: "mimir", defaultCause: BadLabel, responses: map[Cause]errorResponse{
		OutOfOrder:   {status: 400, text: ingester + "the sample has been rejected because another sample with a more recent timestamp has already been ingested and out-of-order samples are not allowed (err-mimir-sample-out-of-order). " + affected},
		Duplicate:    {status: 400, text: ingester + "the sample has been rejected because another sample with the same timestamp, but a different value, has already been ingested (err-mimir-sample-duplicate-timestamp). " + affected},
		OutOfBounds:  {status: 400, text: ingester + "the sample has been rejected because its timestamp is too old (err-mimir-sample-timestamp-too-old). " + affected},
		LateExemplar: {status: 400, text: "failed pushing to ingester mimir-ingester-0: user=anonymous: err: out of order exemplar. timestamp={time}, series={series}, exemplar={}"},
		BadLabel:     {status: 400, text: "received a series whose label value length exceeds the limit, label: 'x', series: '{series}' (err-mimir-label-value-too-long)"},
		SeriesLimit:  {status: 400, text: ingester + "per-user series limit of 150000 exceeded (err-mimir-max-series-per-user)"},
	}}

	// Cortex is Mimir's ancestor, with shorter texts.
	Cortex = Kind{Name: "cortex", defaultCause: BadLabel, responses: cortexResponses(errorResponse{
		status: 400,
		text:   "user=anonymous: per-user series limit of 150000 exceeded, please contact administrator to raise it",
	})}

	// Amazon is Amazon's managed service: Cortex, with 429 for the series limit.
	Amazon = Kind{Name: "amazon", defaultCause: BadLabel, responses: cortexResponses(errorResponse{
		status:     429,
		retryAfter: 6 * time.Second,
		text:       "user=1_ws: per-user series limit (local limit: 0 global limit: 3000000 actual local limit: 500000) exceeded",
	})}

	// Thanos writes the valid part, responds with 409 and reports only the number of rejected
	// points. It checks its series limit before it reads a request.
	Thanos = Kind{Name: "thanos", defaultCause: OutOfOrder, limitsTenant: true, responses: map[Cause]errorResponse{
		OutOfOrder:   {status: 409, text: "forwarding request to endpoint 127.0.0.1:10901: writing locally: add {n} samples: out of order sample"},
		Duplicate:    {status: 409, text: "forwarding request to endpoint 127.0.0.1:10901: writing locally: add {n} samples: duplicate sample for timestamp"},
		OutOfBounds:  {status: 409, text: "forwarding request to endpoint 127.0.0.1:10901: writing locally: add {n} samples: out of bounds"},
		LateExemplar: {status: 409, text: "forwarding request to endpoint 127.0.0.1:10901: writing locally: add {n} exemplars: out of order exemplar"},
		BadLabel:     {status: 409, text: "forwarding request to endpoint 127.0.0.1:10901: writing locally: add {n} series: label set contains a label with empty name or value"},
		SeriesLimit:  {status: 429, text: "tenant is above active series limit"},
	}}

	// Kinds lists them all.
	Kinds = []Kind{Prometheus, Mimir, Cortex, Amazon, Thanos}
)

// unsupportedVersion maps the only version that a receiver supports to its response to the other
// version. A receiver that predates 2.0 treats such a request as malformed 1.0.
var unsupportedVersion = map[int]Reply{
	1: {Status: http.StatusBadRequest, Text: `{"code":400,"message":"Bad Request"}`},
	2: {Status: http.StatusUnsupportedMediaType, Text: "prometheus.WriteRequest protobuf message is not accepted by this server; only accepts io.prometheus.write.v2.Request"},
}

const (
	ingester = "failed pushing to ingester mimir-ingester-0: user=anonymous: "
	affected = "The affected sample has timestamp {time} and is from series {series}"
)

func cortexResponses(seriesLimit errorResponse) map[Cause]errorResponse {
	return map[Cause]errorResponse{
		OutOfOrder:   {status: 400, text: "user=anonymous: err: out of order sample. timestamp={time}, series={series}"},
		Duplicate:    {status: 400, text: "user=anonymous: err: duplicate sample for timestamp {time}; overrides not allowed. series={series}"},
		OutOfBounds:  {status: 400, text: "user=anonymous: err: out of bounds. timestamp={time}, series={series}"},
		LateExemplar: {status: 400, text: "user=anonymous: err: out of order exemplar. timestamp={time}, series={series}, exemplar={}"},
		BadLabel:     {status: 400, text: "label value too long for metric: {series} label value: 'x'"},
		SeriesLimit:  seriesLimit,
	}
}

// A writeResult collects the outcome of one request.
type writeResult struct {
	kind     Kind
	version  int
	written  Written
	rejected []rejectedPoint
}

type rejectedPoint struct {
	point Point
	cause Cause
	err   error
}

// rejectPoint records that p is rejected. Prometheus does not report exemplar errors in version 1.
func (w *writeResult) rejectPoint(p Point, err error) {
	var cause Cause
	if !errors.As(err, &cause) {
		cause = Crash
	}
	if cause != LateExemplar || !w.isAtomic() {
		w.rejected = append(w.rejected, rejectedPoint{p, cause, err})
	}
}

// isAtomic reports whether the request is accepted completely or not at all.
func (w *writeResult) isAtomic() bool { return w.kind.atomicV1 && w.version == 1 }

// needsRollback reports whether the whole request must be discarded.
func (w *writeResult) needsRollback() bool {
	if len(w.rejected) == 0 {
		return false
	}
	return w.isAtomic() || w.rejected[len(w.rejected)-1].cause == Crash
}

func (w *writeResult) buildReply() Reply {
	if len(w.rejected) == 0 {
		return Reply{Status: http.StatusNoContent, Written: w.written}
	}

	first := w.rejected[0]
	if last := w.rejected[len(w.rejected)-1]; last.cause == Crash {
		return Reply{Status: http.StatusInternalServerError, Text: last.err.Error()}
	}
	if w.isAtomic() {
		return Reply{Status: w.kind.responses[first.cause].status, Text: first.err.Error()}
	}

	a := w.kind.responses[first.cause]
	text := w.formatError(first)
	if w.kind.listsAllErrors {
		var all []string
		for _, r := range w.rejected {
			all = append(all, fmt.Sprintf("%s for series %s", r.err, r.point.Series))
		}
		text = strings.Join(all, "\n")
	}
	return Reply{Status: a.status, Text: text, RetryAfter: a.retryAfter, Written: w.written}
}

// formatError returns the error text for r, with the placeholders filled in.
func (w *writeResult) formatError(r rejectedPoint) string {
	n := 0
	for _, other := range w.rejected {
		if other.cause == r.cause {
			n++
		}
	}

	return strings.NewReplacer(
		"{time}", time.UnixMilli(r.point.T).UTC().Format("2006-01-02T15:04:05.999Z07:00"),
		"{series}", r.point.Series,
		"{n}", fmt.Sprint(n),
	).Replace(w.kind.responses[r.cause].text)
}

// FindRecovery returns Rejection.Recovery for a version of remote write. A receiver that rejects whole
// requests hides the recovery of a series among others, until the sender examines them again.
func (k Kind) FindRecovery(version int) time.Duration {
	if k.atomicV1 && version == 1 {
		return time.Minute
	}
	return 0
}
