package querysource

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"golang.org/x/oauth2"
)

var (
	errFormat = errors.New("the response is not the expected JSON; check whether a proxy requires a login")
	errPaging = errors.New("the list does not end; check whether a proxy removes the parameters of requests")
)

// A statusError is a response without the requested content.
type statusError struct {
	status     int
	retryAfter time.Duration
	body       []byte
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the server returned %d %s", e.status, http.StatusText(e.status))
}

// findStatus returns the status code in err, or 0.
func findStatus(err error) int {
	if rejection, ok := errors.AsType[*statusError](err); ok {
		return rejection.status
	}
	return 0
}

// isResponse reports whether err is a response for one path, so that other paths may work.
func isResponse(err error) bool {
	status := findStatus(err)
	return errors.Is(err, errFormat) || (status != 0 && status != http.StatusTooManyRequests)
}

// unknownPathText matches the texts with which servers respond 400 instead of 404: VictoriaMetrics,
// vmauth, and Grafana's alerting for a plugin that it does not support.
var unknownPathText = regexp.MustCompile(`unsupported path requested|missing route for|unexpected datasource type`)

// unknownSourceText matches Grafana's own 404, with which it has not asked the data source.
var unknownSourceText = regexp.MustCompile(`(?i)data ?source not found|unable to find data ?source`)

// isUnknownPath reports whether err is the response of a server that lacks the requested API.
func isUnknownPath(err error) bool {
	rejection, ok := errors.AsType[*statusError](err)
	if ok && rejection.status == http.StatusBadRequest {
		return unknownPathText.Match(rejection.body)
	}
	return ok && rejection.status == http.StatusNotFound && !unknownSourceText.Match(rejection.body)
}

// removeQuotes returns an error of the HTTP client without the URL of a redirect or the response of
// an OAuth 2.0 server. Both may contain credentials.
func removeQuotes(err error) error {
	if rejection, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return fmt.Errorf("the OAuth 2.0 server returned status %d and no token", rejection.Response.StatusCode)
	}
	if outer, ok := errors.AsType[*url.Error](err); ok {
		return outer.Err
	}
	return err
}

func addRemedy(err error) error {
	_, isUntrusted := errors.AsType[x509.UnknownAuthorityError](err)

	var remedy string
	switch status := findStatus(err); {
	case isUntrusted:
		remedy = "append ,ca-file=FILE to the URL"
	case errors.Is(err, context.DeadlineExceeded):
		remedy = "raise --timeout"
	case status == http.StatusUnauthorized:
		remedy = "give a valid token with URL,token-env=VARIABLE or URL,token-file=FILE; Mimir needs URL,tenant=NAME"
	case status == http.StatusForbidden:
		remedy = "allow the account to read it"
	case status == http.StatusTooManyRequests:
		remedy = "try again later"
	case status >= http.StatusBadRequest:
		remedy = "see the server's log, and try again"
	case status >= http.StatusMultipleChoices:
		remedy = "name the final URL, or give a token"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, remedy)
}
