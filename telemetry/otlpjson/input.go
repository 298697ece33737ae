package otlpjson

import (
	"context"
	"errors"
)

// ErrNoItems is the error for a valid request without spans, log records or metrics.
var ErrNoItems = errors.New(`it has no items; ` +
	`write for example {"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "a"}]}]}]}`)

// An Input is the export through which an otelcol component accepts data. Code that uses it through
// this interface links no library of the Collector.
type Input interface{ Codec() Codec }

// A Codec connects an Input to requests in JSON.
type Codec interface {
	// Decode returns a function that sends the request to the Input.
	Decode(request []byte) (send func(context.Context) error, err error)

	// NewInput returns another Input of the same type, which passes each request to record.
	NewInput(record func(request []byte) error) Input
}
