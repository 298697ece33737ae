package push

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"
	"uuid"

	"github.com/cespare/xxhash/v2"
	"github.com/grafana/pyroscope/api/model/labelset"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
)

// Kinds of records in the queue.
const (
	kindPush   = 1 // the body of a request to push.v1.PusherService
	kindIngest = 2 // a request to /ingest: see encodeIngest
)

// Field numbers of the push API, from push.proto.
const (
	fieldSeries      = 1 // PushRequest
	fieldLabels      = 1 // RawProfileSeries
	fieldSamples     = 2
	fieldLabelName   = 1 // LabelPair
	fieldLabelValue  = 2
	fieldRawProfile  = 1 // RawSample
	fieldSampleIdent = 2
)

// encodeRecord returns the queue record for p, in the lane of its series.
func encodeRecord(p profiles.Profile, external map[string]string) (queue.Record, error) {
	lset := finaliseLabels(p.Labels, external)
	if err := checkLabels(lset, p.Ingest != nil); err != nil {
		return queue.Record{}, fmt.Errorf("encode profile %s: %w: %w", lset, profiles.ErrLabels, err)
	}

	at := p.At
	if at.IsZero() {
		at = time.Now()
	}
	r := queue.Record{
		Kind:    kindPush,
		Lane:    laneOf(lset),
		Lanes:   lanes,
		Items:   1,
		MinTime: at.UnixMilli(),
		MaxTime: at.UnixMilli(),
	}

	if p.Ingest != nil {
		r.Kind = kindIngest
		r.Payload = encodeIngest(p, lset)
		return r, nil
	}

	if p.ID == "" {
		p.ID = uuid.NewV4().String()
	}
	r.Payload = encodePush(p, lset)
	return r, nil
}

// laneOf returns the lane of a series.
func laneOf(lset telemetry.Labels) uint16 {
	return uint16(xxhash.Sum64String(lset.String()) % lanes)
}

// finaliseLabels adds the external labels and removes the labels that start with two underscores,
// except for the ones that servers interpret.
func finaliseLabels(lset telemetry.Labels, external map[string]string) telemetry.Labels {
	b := labels.NewBuilder(lset)
	lset.Range(func(l labels.Label) {
		switch l.Name {
		case profiles.LabelName, profiles.LabelDelta, profiles.LabelSession:
		default:
			if strings.HasPrefix(l.Name, model.ReservedLabelPrefix) {
				b.Del(l.Name)
			}
		}
	})

	for name, value := range external {
		b.Set(name, value)
	}
	return b.Labels()
}

// checkLabels returns an error if the labels cannot be encoded. Further validation is left to the
// server.
func checkLabels(lset telemetry.Labels, ingest bool) (err error) {
	if lset.IsEmpty() {
		return errors.New("it has no labels")
	}

	lset.Range(func(l labels.Label) {
		switch {
		case err != nil:
		case ingest && strings.ContainsAny(l.Name, "{}=,"):
			err = fmt.Errorf("rename label %q: a request to /ingest cannot carry a name with any of {}=,", l.Name)
		default:
			err = checkLabel(l.Name, l.Value)
		}
	})
	return err
}

// checkLabel returns an error if a label has no name or is not valid UTF-8, which the protocol
// requires.
func checkLabel(name, value string) error {
	switch {
	case name == "":
		return errors.New("name every label: one has an empty name")
	case !utf8.ValidString(name):
		return fmt.Errorf("rename label %q: its name is not valid UTF-8", name)
	case !utf8.ValidString(value):
		return fmt.Errorf("change label %s: its value %q is not valid UTF-8", name, value)
	}
	return nil
}

// encodePush returns a PushRequest with one series of one sample.
func encodePush(p profiles.Profile, lset telemetry.Labels) []byte {
	var pairs []byte
	lset.Range(func(l labels.Label) {
		size := fieldSize(fieldLabelName, len(l.Name)) + fieldSize(fieldLabelValue, len(l.Value))
		pairs = protowire.AppendTag(pairs, fieldLabels, protowire.BytesType)
		pairs = protowire.AppendVarint(pairs, uint64(size))
		pairs = appendString(pairs, fieldLabelName, l.Name)
		pairs = appendString(pairs, fieldLabelValue, l.Value)
	})

	sample := fieldSize(fieldRawProfile, len(p.Raw)) + fieldSize(fieldSampleIdent, len(p.ID))
	series := len(pairs) + fieldSize(fieldSamples, sample)

	b := make([]byte, 0, fieldSize(fieldSeries, series))
	b = protowire.AppendTag(b, fieldSeries, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(series))
	b = append(b, pairs...)

	b = protowire.AppendTag(b, fieldSamples, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(sample))
	b = protowire.AppendTag(b, fieldRawProfile, protowire.BytesType)
	b = protowire.AppendBytes(b, p.Raw)
	return appendString(b, fieldSampleIdent, p.ID)
}

// fieldSize returns the encoded size of a field with n bytes of content.
func fieldSize(field protowire.Number, n int) int {
	return protowire.SizeTag(field) + protowire.SizeBytes(n)
}

func appendString(b []byte, field protowire.Number, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), s)
}

// encodeIngest returns a request to /ingest as
//
//	| length uvarint | query | n uvarint | n times: length uvarint, content type | body |
//
// where the query is URL-encoded.
func encodeIngest(p profiles.Profile, lset telemetry.Labels) []byte {
	query := url.Values{}
	maps.Copy(query, p.Ingest.Query)
	query.Set("name", ingestName(lset))
	text := query.Encode()

	b := make([]byte, 0, len(text)+len(p.Raw)+64)
	b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	b = binary.AppendUvarint(b, uint64(len(p.Ingest.ContentType)))
	for _, t := range p.Ingest.ContentType {
		b = append(binary.AppendUvarint(b, uint64(len(t))), t...)
	}
	return append(b, p.Raw...)
}

// ingestDelimiters replaces the characters that end a value in the name parameter, which has no
// escape sequences.
var ingestDelimiters = strings.NewReplacer(",", "_", "}", "_")

// ingestName formats labels for the name parameter: the service name, then the other labels in
// braces.
func ingestName(lset telemetry.Labels) string {
	set := lset.Map()
	for name, value := range set {
		set[name] = ingestDelimiters.Replace(value)
	}

	if service := set[profiles.LabelService]; service != "" {
		set[profiles.LabelName] = service
	}
	return labelset.New(set).Normalized()
}

// An ingestRequest is a decoded record of kindIngest.
type ingestRequest struct {
	query        string
	contentTypes []string
	body         []byte
}

var errTruncated = errors.New("record is truncated")

// decodeIngest is the inverse of encodeIngest. The body aliases b.
func decodeIngest(b []byte) (in ingestRequest, err error) {
	readString := func() string {
		n, used := binary.Uvarint(b)
		if used <= 0 || n > uint64(len(b)-used) {
			err = errTruncated
			b = nil
			return ""
		}
		s := string(b[used : used+int(n)])
		b = b[used+int(n):]
		return s
	}

	in.query = readString()

	count, used := binary.Uvarint(b)
	if used <= 0 || count > uint64(len(b)) {
		return in, errTruncated
	}
	b = b[used:]
	for range count {
		in.contentTypes = append(in.contentTypes, readString())
	}

	in.body = b
	return in, err
}
