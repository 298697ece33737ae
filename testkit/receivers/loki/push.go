package loki

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/golang/snappy"
	"github.com/grafana/loki/pkg/push"
)

// Rejection reasons. Senders recognise them as substrings of the response body.
const (
	TooFarBehind  = "entry too far behind"
	TooOld        = "timestamp too old"
	TooNew        = "timestamp too new"
	TooLong       = "max entry size"
	NoLabels      = "at least one label pair"
	LabelNames    = "label names"
	NameTooLong   = "label name too long"
	ValueTooLong  = "label value too long"
	DuplicateName = "duplicate label name"
	Metadata      = "structured metadata too large"
	TooMany       = "maximum active stream limit exceeded"
)

type response struct {
	status int
	text   string
}

// ServeHTTP handles a push request.
func (l *Loki) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	l.requests++
	fault := l.fault
	l.mu.Unlock()

	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}

	resp := response{}
	if fault != nil {
		resp.status = fault(r)
		if resp.status < 0 {
			panic(http.ErrAbortHandler)
		}
	}
	if resp.status == 0 {
		resp = l.handlePush(r.Header.Get("X-Scope-OrgID"), body, time.Now())
	}

	l.mu.Lock()
	l.responses[resp.status]++
	l.mu.Unlock()

	if resp.status == http.StatusNoContent {
		w.WriteHeader(resp.status)
		return
	}
	http.Error(w, resp.text, resp.status)
}

// handlePush validates and stores a request of the named tenant.
func (l *Loki) handlePush(name string, body []byte, now time.Time) response {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.blocked[name] {
		return response{260, fmt.Sprintf("ingestion blocked for user %s", name)}
	}
	if len(body) > l.cfg.MaxBody {
		return response{http.StatusRequestEntityTooLarge, "request body too large"}
	}

	req, err := decodeRequest(body)
	if err != nil {
		return response{http.StatusBadRequest, err.Error()}
	}
	if len(req.Streams) == 0 {
		return response{http.StatusUnprocessableEntity, "error at least one valid stream is required for ingestion"}
	}

	size := 0
	for _, s := range req.Streams {
		if _, err := parseLabels(s.Labels); err != nil {
			return response{http.StatusBadRequest, fmt.Sprintf("couldn't parse labels: %s: %v", s.Labels, err)}
		}
		if l.crash != nil && l.crash(name, s.Labels) {
			return response{http.StatusInternalServerError, "internal error"}
		}
		for _, e := range s.Entries {
			size += len(e.Line)
		}
	}

	t := l.tenants[name]
	if t == nil {
		t = &tenant{streams: map[string]*stream{}, tokens: float64(l.cfg.Burst), refilledAt: now}
		l.tenants[name] = t
	}
	if !t.takeTokensLocked(size, l.cfg, now) {
		return response{http.StatusTooManyRequests, fmt.Sprintf(
			"ingestion rate limit exceeded for user %s (limit: %d bytes/sec) while attempting to ingest %d bytes",
			name, l.cfg.Rate, size)}
	}

	return l.storeLocked(name, t, req, now)
}

func decodeRequest(body []byte) (req push.PushRequest, err error) {
	raw, err := snappy.Decode(nil, body)
	if err != nil {
		return req, fmt.Errorf("decompress the request: %w", err)
	}
	return req, req.Unmarshal(raw)
}

// takeTokensLocked consumes size bytes of the tenant's rate limit, or returns false if too few are
// available.
func (t *tenant) takeTokensLocked(size int, cfg Config, now time.Time) bool {
	t.tokens = min(float64(cfg.Burst), t.tokens+now.Sub(t.refilledAt).Seconds()*float64(cfg.Rate))
	t.refilledAt = now

	if float64(size) > t.tokens {
		return false
	}
	t.tokens -= float64(size)
	return true
}

// storeLocked stores the valid lines of a request, even if some streams exceed the stream limit.
// The response lists all validation errors, but ordering errors only for the last stream.
func (l *Loki) storeLocked(name string, t *tenant, req push.PushRequest, now time.Time) response {
	var validationErrors []string
	var lastStreamError, streamLimitError string
	for _, s := range req.Streams {
		pairs, _ := parseLabels(s.Labels)
		var valid []push.Entry
		for _, e := range s.Entries {
			if reason, text := l.validateEntry(s.Labels, pairs, e, now); reason != "" {
				l.rejected[reason]++
				validationErrors = append(validationErrors, text)
				continue
			}
			valid = append(valid, e)
		}
		if len(valid) == 0 {
			continue
		}

		if t.streams[s.Labels] == nil {
			if len(t.streams) >= l.cfg.Streams {
				l.rejected[TooMany] += len(valid)
				streamLimitError = fmt.Sprintf(
					"%s when trying to create stream %s, reduce the number of active streams, user: '%s'",
					TooMany, s.Labels, name)
				continue
			}
			t.streams[s.Labels] = &stream{seen: map[entryKey]bool{}}
		}
		lastStreamError = l.pushLocked(name, t.streams[s.Labels], s.Labels, valid, now)
	}

	switch {
	case streamLimitError != "":
		return response{http.StatusTooManyRequests, streamLimitError}
	case len(validationErrors) > 0:
		return response{http.StatusBadRequest, strings.Join(validationErrors, "\n")}
	case lastStreamError != "":
		return response{http.StatusBadRequest, lastStreamError}
	}
	return response{status: http.StatusNoContent}
}

// validateEntry checks a line independently of other lines. The reason is empty if the line is
// valid.
func (l *Loki) validateEntry(text string, pairs [][2]string, e push.Entry, now time.Time) (reason, message string) {
	meta := 0
	for _, p := range e.StructuredMetadata {
		meta += len(p.Name) + len(p.Value)
	}

	switch {
	case len(pairs) == 0:
		return NoLabels, "error " + NoLabels + " is required per stream"
	case len(pairs) > l.cfg.MaxLabels:
		return LabelNames, fmt.Sprintf("entry for stream '%s' has %d %s; limit %d",
			text, len(pairs), LabelNames, l.cfg.MaxLabels)
	case e.Timestamp.Before(now.Add(-l.cfg.MaxAge)):
		return TooOld, fmt.Sprintf("entry for stream '%s' has %s: %s, oldest acceptable timestamp is: %s",
			text, TooOld, e.Timestamp.Format(time.RFC3339), now.Add(-l.cfg.MaxAge).Format(time.RFC3339))
	case e.Timestamp.After(now.Add(l.cfg.MaxAhead)):
		return TooNew, fmt.Sprintf("entry for stream '%s' has %s: %s", text, TooNew, e.Timestamp.Format(time.RFC3339))
	case len(e.Line) > l.cfg.MaxLine:
		return TooLong, fmt.Sprintf("%s '%d' bytes exceeded for stream '%s' while adding an entry with length '%d' bytes",
			TooLong, l.cfg.MaxLine, text, len(e.Line))
	case meta > 64<<10 || len(e.StructuredMetadata) > 128:
		return Metadata, fmt.Sprintf("stream '%s' has %s", text, Metadata)
	}

	seen := map[string]bool{}
	for _, p := range pairs {
		switch {
		case len(p[0]) > 1024:
			return NameTooLong, fmt.Sprintf("stream '%s' has %s", text, NameTooLong)
		case len(p[1]) > 2048:
			return ValueTooLong, fmt.Sprintf("stream '%s' has %s", text, ValueTooLong)
		case seen[p[0]]:
			return DuplicateName, fmt.Sprintf("stream '%s' has %s", text, DuplicateName)
		}
		seen[p[0]] = true
	}
	return "", ""
}

// pushLocked stores the lines of one stream. If it rejects any, it returns an error text that lists
// the first ten.
func (l *Loki) pushLocked(tenant string, s *stream, labels string, list []push.Entry, now time.Time) string {
	var message strings.Builder
	rejected := 0
	for _, e := range list {
		key := entryKey{e.Timestamp.UnixNano(), e.Line}
		if s.seen[key] {
			l.duplicates++
			continue
		}

		if e.Timestamp.Before(s.newest.Add(-l.cfg.MaxBehind)) {
			l.rejected[TooFarBehind]++
			rejected++
			if rejected <= 10 {
				fmt.Fprintf(&message, "entry with timestamp %s ignored, reason: '%s',\n",
					e.Timestamp.Format(time.RFC3339Nano), TooFarBehind)
			}
			continue
		}

		s.seen[key] = true
		if e.Timestamp.After(s.newest) {
			s.newest = e.Timestamp
		}

		line := Line{
			Tenant:     tenant,
			Labels:     labels,
			Time:       e.Timestamp,
			Text:       e.Line,
			ReceivedAt: now,
			Meta:       map[string]string{},
		}
		for _, p := range e.StructuredMetadata {
			line.Meta[p.Name] = p.Value
		}
		l.lines = append(l.lines, line)
	}

	if rejected == 0 {
		return ""
	}
	return fmt.Sprintf("%suser '%s', total ignored: %d out of %d for stream: %s",
		message.String(), tenant, rejected, len(list), labels)
}

var errLabels = errors.New(`want {name="value", …}`)

// parseLabels reads the text of a stream's labels. Names are letters, digits and
// underscores.
func parseLabels(text string) (pairs [][2]string, err error) {
	text, hasBrace := strings.CutPrefix(text, "{")
	for hasBrace && text != "}" {
		name, rest, ok := strings.Cut(text, "=")
		if !ok || !isName(name) {
			return nil, errLabels
		}

		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return nil, errLabels
		}
		value, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, errLabels
		}

		pairs = append(pairs, [2]string{name, value})
		text = strings.TrimPrefix(rest[len(quoted):], ", ")
	}

	if !hasBrace {
		return nil, errLabels
	}
	return pairs, nil
}

func isName(name string) bool {
	for i, r := range name {
		switch {
		case r == '_', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
		case i > 0 && '0' <= r && r <= '9':
		default:
			return false
		}
	}
	return name != ""
}
