package report

import (
	"regexp"
	"strings"
)

// maxCauseLength is the number of characters of Problem.Cause that fit into a row.
const maxCauseLength = 80

// receiverAnswered begins a cause that is the response of a receiver.
const receiverAnswered = "the receiver answered "

// httpError matches the status and the body in the error of a request.
var httpError = regexp.MustCompile(`(?:^|HTTP (?:status )?|answered )([345]\d\d)\b[^:]*(: .+)?`)

// summariseReceiverError returns the last error of an endpoint as a cause.
func summariseReceiverError(err string) string {
	if match := httpError.FindStringSubmatch(err); match != nil {
		return shortenCause(receiverAnswered + "HTTP " + match[1] + match[2])
	}
	if err == "" {
		return "the receiver accepts no data"
	}
	return shortenCause("requests to the receiver fail: " + cutErrorContext(err))
}

// findRejectionText returns the receiver's text in the last failure of an endpoint, if that has the
// status of a reason in Endpoint.Dropped. Otherwise a later failure has replaced the rejection.
func findRejectionText(failure, reason string) string {
	match := httpError.FindStringSubmatch(failure)
	if match == nil || reason != "http_"+match[1] {
		return ""
	}
	return ingesterContext.ReplaceAllString(strings.TrimPrefix(match[2], ": "), "")
}

// ingesterContext matches the addresses and codes with which Cortex and Mimir begin the error of an
// ingester. They would fill a row before the reason begins.
var ingesterContext = regexp.MustCompile(`^[^{]*\buser=[^ :]*: `)

// cutErrorContext returns the innermost message of a wrapped error.
func cutErrorContext(err string) string {
	messages := strings.Split(err, ": ")
	return strings.Trim(messages[len(messages)-1], `"`)
}

// shortenCause returns text on one line. It removes the middle of a long text, because an error
// begins with the operation and ends with the reason.
func shortenCause(text string) string {
	runes := []rune(strings.Join(strings.Fields(text), " "))
	if len(runes) <= maxCauseLength {
		return string(runes)
	}

	head := string(runes[:maxCauseLength/2])
	if i := strings.LastIndexByte(head, ' '); i > 0 {
		head = head[:i]
	}

	tail := string(runes[len(runes)-maxCauseLength/2+len(" … "):])
	if _, words, ok := strings.Cut(tail, " "); ok {
		tail = words
	}
	return head + " … " + tail
}
