package receive

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// Heroku receives the requests of Logplex.
type Heroku struct {
	cfg         DrainConfig
	parseErrors prometheus.Counter
}

// NewHeroku returns a handler, and registers its metrics.
func NewHeroku(cfg DrainConfig) *Heroku {
	return &Heroku{cfg, promauto.With(cfg.Registry).NewCounter(prometheus.CounterOpts{
		Name: "loki_source_heroku_drain_parsing_errors_total",
		Help: "Requests and messages that could not be parsed.",
	})}
}

func (h *Heroku) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h.cfg.forwardRequest(r, h.decodeRequest); err != nil {
		listener.RejectRequest(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

const maxQueryBytes = 8 << 10

func (h *Heroku) decodeRequest(b *logsource.Batch, r *http.Request, body []byte, _ *memory.Reservation) error {
	query := r.URL.Query()
	if len(query) > maxDrainLabels || len(r.URL.RawQuery) > maxQueryBytes {
		return fmt.Errorf("the query has more than %d parameters or %d bytes", maxDrainLabels, maxQueryBytes)
	}

	var parameters []string
	for name, values := range query {
		parameters = append(parameters, "__heroku_drain_param_"+name, strings.Join(values, ","))
	}

	var lastErr error
	isAnyValid := false
	for body = skipNewlines(body); len(body) > 0; body = skipNewlines(body) {
		frame, rest, err := cutFrame(body)
		body = rest
		if err == nil {
			err = addMessage(b, frame, parameters)
		}

		isAnyValid = isAnyValid || err == nil
		if err != nil {
			h.parseErrors.Inc()
			b.Reject(err)
			lastErr = err
		}
	}

	if isAnyValid { // a retry would duplicate the valid messages
		return nil
	}
	return lastErr
}

func skipNewlines(b []byte) []byte { return bytes.TrimLeft(b, "\r\n") }

// cutFrame splits body after its first frame, which is a decimal length, a space and a message.
func cutFrame(body []byte) (frame, rest []byte, err error) {
	digits, rest, _ := bytes.Cut(body, []byte(" "))
	n, err := strconv.Atoi(string(digits[:min(len(digits), 20)]))
	if err != nil || n < 0 {
		return nil, nil, errors.New("a frame does not begin with its length; send application/logplex-1")
	}
	if n > len(rest) {
		return nil, nil, fmt.Errorf("a frame announces %d bytes, but only %d follow", n, len(rest))
	}
	return rest[:n], rest[n:], nil
}

var errHeader = errors.New("a message does not begin with <PRIORITY>1 TIME HOST APP PROCESS ID")

// addMessage adds a message in the format of RFC 5424, from which Logplex omits the structured data.
func addMessage(b *logsource.Batch, frame []byte, parameters []string) error {
	fields := append(bytes.SplitN(frame, []byte(" "), 7), nil) // the text may be absent
	if len(fields) < 7 || !bytes.HasPrefix(frame, []byte("<")) {
		return errHeader
	}

	sent, _ := time.Parse(time.RFC3339Nano, string(fields[1])) // the arrival time replaces an invalid timestamp
	b.SelectStream(append(parameters,
		"__heroku_drain_host", string(fields[2]),
		"__heroku_drain_app", string(fields[3]),
		"__heroku_drain_proc", string(fields[4]),
		"__heroku_drain_log_id", string(bytes.TrimSpace(fields[5])))...)
	b.Add(fields[6], sent)
	return nil
}
