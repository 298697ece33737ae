package gelf

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/json"
	"errors"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/memory"
)

// maxMessage limits the decompressed size of a message.
const maxMessage = 4 << 20

var errTooLong = errors.New("the message is longer than 4 MiB")

// decompress returns the text of a message, which may be compressed with gzip or zlib.
func decompress(b []byte, account *memory.Account) ([]byte, error) {
	var r io.Reader
	var err error
	switch {
	case bytes.HasPrefix(b, []byte{0x1f, 0x8b}):
		r, err = gzip.NewReader(bytes.NewReader(b))
	case len(b) > 1 && b[0]&0x0f == 8 && (int(b[0])<<8+int(b[1]))%31 == 0:
		r, err = zlib.NewReader(bytes.NewReader(b))
	default:
		return b, nil
	}
	if err != nil {
		return nil, err
	}

	reserved := account.ReserveForRequest()
	defer reserved.Release()
	text, err := reserved.ReadAll(io.LimitReader(r, maxMessage+1), 4*int64(len(b)))
	if len(text) > maxMessage {
		return nil, errTooLong
	}
	return text, err
}

// A message holds the time of a GELF message and the fields that rules see.
type message struct {
	headers [len(headerLabels)]string
	time    int64 // Unix ns; 0 if absent
}

// headerLabels are the labels that rules see.
var headerLabels = [...]string{
	"__gelf_message_level", "__gelf_message_host", "__gelf_message_version", "__gelf_message_facility",
}

// levels are the syslog severities.
var levels = [...]string{"emergency", "alert", "critical", "error", "warning", "notice", "informational", "debug"}

// parse parses a message. It accepts quoted numbers, which some senders write.
func parse(text []byte) (message, error) {
	var fields struct {
		Level     json.RawMessage `json:"level"`
		Host      json.RawMessage `json:"host"`
		Version   json.RawMessage `json:"version"`
		Facility  json.RawMessage `json:"facility"`
		Timestamp json.RawMessage `json:"timestamp"`
	}
	if err := json.Unmarshal(text, &fields); err != nil {
		return message{}, err
	}

	m := message{headers: [...]string{
		unquoteJSON(fields.Level), unquoteJSON(fields.Host), unquoteJSON(fields.Version), unquoteJSON(fields.Facility),
	}}
	if n, err := strconv.Atoi(m.headers[0]); err == nil && n >= 0 && n < len(levels) {
		m.headers[0] = levels[n]
	}

	s, err := strconv.ParseFloat(unquoteJSON(fields.Timestamp), 64)
	if err == nil && s > 0 && s < math.MaxInt64/1e9 {
		whole, part := math.Modf(s)
		m.time = int64(whole)*1e9 + int64(math.Round(part*1e6))*1e3 // a float has no more digits
	}
	return m, nil
}

// unquoteJSON returns a JSON value as text: a string without its quotes, and "" for null.
func unquoteJSON(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) == nil {
		return text
	}
	return strings.TrimSpace(string(value))
}
