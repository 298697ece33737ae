package receive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// Firehose receives the requests of Amazon Data Firehose.
type Firehose struct {
	cfg       DrainConfig
	accessKey *cell.Cell[string]

	requestErrors, recordErrors, labelErrors, records *prometheus.CounterVec
	batchSize                                         prometheus.Histogram
}

// NewFirehose returns a handler without an access key, and registers its metrics.
func NewFirehose(cfg DrainConfig) *Firehose {
	const prefix = "loki_source_awsfirehose_"
	factory := promauto.With(cfg.Registry)
	newCounter := func(name, label, help string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, []string{label})
	}

	return &Firehose{
		cfg:           cfg,
		accessKey:     cell.New(""),
		requestErrors: newCounter("request_errors", "reason", "Requests that could not be read or decoded."),
		recordErrors:  newCounter("record_errors", "reason", "Records that could not be decoded."),
		labelErrors: newCounter("invalid_static_labels_errors", "reason",
			"Common attributes that could not become labels."),
		records: newCounter("records_received", "type", "Records that were decoded."),
		batchSize: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    prefix + "batch_size",
			Help:    "Records per request.",
			Buckets: prometheus.ExponentialBuckets(1, 10, 5),
		}),
	}
}

// SetAccessKey sets the key that requests must have. The empty key accepts all.
func (f *Firehose) SetAccessKey(key string) { f.accessKey.Set(key) }

const requestIDHeader = "X-Amz-Firehose-Request-Id"

// ServeHTTP responds in JSON with the ID of the request. Firehose retries after any other response.
func (f *Firehose) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := listener.CheckKey(r, "X-Amz-Firehose-Access-Key", f.accessKey.Load())
	if err == nil {
		err = f.cfg.forwardRequest(r, f.decodeRequest)
	}

	code := http.StatusOK
	response := map[string]any{"requestId": r.Header.Get(requestIDHeader), "timestamp": time.Now().UnixMilli()}
	if err != nil {
		code = listener.ChooseStatus(err)
		response["errorMessage"] = fmt.Sprintf("%.1000s", err)
	}
	switch code {
	case http.StatusBadRequest:
		f.requestErrors.WithLabelValues("read_or_format").Inc()
	case http.StatusRequestEntityTooLarge: // Firehose would discard the batch without a backup in S3
		code = http.StatusBadRequest
	}

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(response)
}

func (f *Firehose) decodeRequest(b *logsource.Batch, r *http.Request, body []byte, reserved *memory.Reservation) error {
	var request struct {
		Timestamp int64 // Unix ms
		Records   []json.RawMessage
	}
	if err := listener.DecodeJSON(body, &request, reserved); err != nil {
		return err
	}
	if request.Records == nil {
		return errors.New(`the request has no field "records"`)
	}
	f.batchSize.Observe(float64(len(request.Records)))

	common := append(f.parseAttributes(r.Header.Get("X-Amz-Firehose-Common-Attributes")),
		"__aws_firehose_request_id", r.Header.Get(requestIDHeader),
		"__aws_firehose_source_arn", r.Header.Get("X-Amz-Firehose-Source-Arn"))

	for i, text := range request.Records {
		var record struct{ Data []byte }
		reason := "base64-decode"
		err := errors.New(`it is not {"data": "BASE64"}`)
		if json.Unmarshal(text, &record) == nil {
			reason = "gzip-deflate"
			err = f.addRecord(b, record.Data, common, time.UnixMilli(request.Timestamp))
		}

		if isMemoryError(err) {
			return err
		}
		if err != nil {
			f.recordErrors.WithLabelValues(reason).Inc()
			b.Reject(fmt.Errorf("decode record %d: %w", i+1, err))
		}
	}
	return nil
}

func isMemoryError(err error) bool { return memory.IsExhausted(err) || memory.IsTooLarge(err) }

// A subscriptionRecord holds events of CloudWatch Logs.
type subscriptionRecord struct {
	Owner, LogGroup, LogStream, MessageType string
	SubscriptionFilters                     []string
	LogEvents                               []json.RawMessage
}

const (
	gzipMagic      = "\x1f\x8b\x08"
	maxRecordBytes = 32 << 20 // after decompression; Firehose allows 1 MB before it
)

// addRecord adds each event of a compressed subscriptionRecord. Any other record is one line.
func (f *Firehose) addRecord(b *logsource.Batch, data []byte, common []string, sent time.Time) (err error) {
	reserved := f.cfg.Memory.ReserveForRequest()
	defer reserved.Release()

	var s subscriptionRecord
	if bytes.HasPrefix(data, []byte(gzipMagic)) {
		data, err = listener.Gunzip(bytes.NewReader(data), maxRecordBytes, &reserved)
		if err != nil {
			return err
		}
		err = listener.DecodeJSON(data, &s, &reserved)
		if isMemoryError(err) {
			return err
		}
	}

	if err != nil || s.LogEvents == nil {
		f.records.WithLabelValues("direct-put").Inc()
		b.SelectStream(common...)
		b.Add(data, sent)
		return nil
	}

	f.records.WithLabelValues("cloudwatch-logs").Inc()
	b.SelectStream(append(common,
		"__aws_owner", s.Owner,
		"__aws_cw_log_group", s.LogGroup,
		"__aws_cw_log_stream", s.LogStream,
		"__aws_cw_matched_filters", strings.Join(s.SubscriptionFilters, ","),
		"__aws_cw_msg_type", s.MessageType)...)
	for _, text := range s.LogEvents {
		var e struct {
			Timestamp int64 // Unix ms
			Message   string
		}
		if json.Unmarshal(text, &e) != nil {
			b.Add(text, sent)
			continue
		}
		b.Add([]byte(e.Message), time.UnixMilli(e.Timestamp))
	}
	return nil
}

// parseAttributes returns the attributes with the prefix lbl_ as pairs of label name and value.
func (f *Firehose) parseAttributes(header string) (pairs []string) {
	if header == "" {
		return nil
	}

	var parsed struct{ CommonAttributes map[string]string }
	err := json.Unmarshal([]byte(header), &parsed)
	if err != nil || len(parsed.CommonAttributes) > maxDrainLabels {
		f.labelErrors.WithLabelValues("invalid_json_format").Inc()
		return nil
	}

	for _, attribute := range slices.Sorted(maps.Keys(parsed.CommonAttributes)) {
		name, ok := strings.CutPrefix(attribute, "lbl_")
		if !ok {
			continue
		}

		if !model.LegacyValidation.IsValidLabelName(name) {
			name = convertToSnakeCase(name)
		}
		if !model.LegacyValidation.IsValidLabelName(name) || len(name) > 256 {
			f.labelErrors.WithLabelValues("invalid_label_name").Inc()
			continue
		}
		pairs = append(pairs, name, parsed.CommonAttributes[attribute])
	}
	return pairs
}

// convertToSnakeCase turns "costCenter-id" into "cost_center_id".
func convertToSnakeCase(name string) string {
	var out []rune
	var last rune
	for _, r := range strutil.SanitizeLabelName(name) {
		continuesWord := unicode.IsLower(last) || unicode.IsDigit(last)
		if unicode.IsUpper(r) && continuesWord {
			out = append(out, '_')
		}
		out = append(out, unicode.ToLower(r))
		last = r
	}
	return string(out)
}
