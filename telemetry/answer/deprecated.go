// Package answer interprets the HTTP responses of receivers.
//
// Deprecated: use [github.com/divvy-collector/divvy/deliver].
package answer

import (
	"time"

	"github.com/divvy-collector/divvy/deliver"
)

// MaxText is the number of bytes that are kept of an error response.
//
// Deprecated: use [deliver.MaxText].
const MaxText = deliver.MaxText

// UserAgent returns the User-Agent header that divvy sends.
//
// Deprecated: use [deliver.UserAgent].
func UserAgent() string { return deliver.UserAgent() }

// Text returns the body of an error response as text that can be logged.
//
// Deprecated: use [deliver.Text].
func Text(body []byte) string { return deliver.Text(body) }

// Reason describes why a request failed.
//
// Deprecated: use [deliver.Reason].
func Reason(code int, text string, err error) string { return deliver.Reason(code, text, err) }

// RetryAfter returns the delay that a Retry-After header specifies.
//
// Deprecated: use [deliver.RetryAfter].
func RetryAfter(value string, now time.Time) time.Duration { return deliver.RetryAfter(value, now) }
