package fleet

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// maxCauseLength bounds text from other programs. It holds a receiver's response with a remedy.
const maxCauseLength = 1000

// FormatCause returns text on one line. Terminals and pages wrap it.
func FormatCause(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if utf8.RuneCountInString(text) > maxCauseLength {
		return fmt.Sprintf("%.*s…", maxCauseLength, text)
	}
	return text
}

func isHTTP(f condition.Failure) bool { return f.Status >= http.StatusContinue }

// describeFailure returns the last failure of an endpoint as a cause.
func describeFailure(f condition.Failure) string {
	switch {
	case isHTTP(f):
		return strings.TrimSuffix(fmt.Sprintf("the receiver answered HTTP %d: %s", f.Status, formatResponse(f)), ": ")
	case f.Detail == "":
		return "the receiver accepts no data"
	case f.Status != 0:
		return "the receiver answered: " + formatResponse(f)
	}
	return "requests to the receiver fail: " + FormatCause(f.Detail)
}

// findRejectionText returns the receiver's text in the last failure of an endpoint, if that has the
// status of a reason in Endpoint.Dropped. Otherwise a later failure has replaced the rejection.
func findRejectionText(e status.Endpoint, reason string) string {
	f := findFailure(e)
	if f.Status == 0 || f.Status != findRejectionStatus(reason) {
		return ""
	}
	return formatResponse(f)
}

// grpcRejections has the status for each reason with which a gRPC receiver rejects data.
var grpcRejections = map[string]int{"otlp_InvalidArgument": 3, "otlp_AlreadyExists": 6, "otlp_FailedPrecondition": 9}

// findRejectionStatus returns the status that a reason in Endpoint.Dropped stands for, or 0.
func findRejectionStatus(reason string) int {
	if code, err := strconv.Atoi(strings.TrimPrefix(reason, "http_")); err == nil {
		return code
	}
	return grpcRejections[reason]
}

func formatResponse(f condition.Failure) string { return FormatCause(condition.TrimContext(f.Detail)) }

// addExample returns text with an affected item, unless it names that already.
func addExample(text, example string) string {
	if strings.Contains(text, example) {
		return text
	}
	return text + " (for example " + FormatCause(example) + ")"
}

// summariseFailure returns the HTTP status of a failure, or else its detail.
func summariseFailure(f condition.Failure) string {
	if isHTTP(f) {
		return fmt.Sprintf("HTTP %d", f.Status)
	}
	return FormatCause(f.Detail)
}

// findFailure returns the last failure of an endpoint.
func findFailure(e status.Endpoint) condition.Failure {
	return completeFailure(e.Failure, cmp.Or(e.LastFailure, e.Err))
}

// completeFailure returns f or, if that is not set, the failure that err describes. The errors of
// probes and of the disk are only texts.
func completeFailure(f condition.Failure, err string) condition.Failure {
	if f != (condition.Failure{}) {
		return f
	}
	return parseFailure(err)
}

// httpError matches the status and the body in the error of a request.
var httpError = regexp.MustCompile(`(?:^|HTTP (?:status )?|answered )([345]\d\d)\b[^:]*(?:: (.+))?`)

// networkContext matches the parts of an error that condition.Summarise omits.
var networkContext = regexp.MustCompile(
	`(Get|Post) "[^"]*": |(dial|read|write) (tcp|udp|unix)( \S+)?: ((connect|read|write): )?|lookup \S+( on \S+)?: `)

func parseFailure(err string) condition.Failure {
	if match := httpError.FindStringSubmatch(err); match != nil {
		code, _ := strconv.Atoi(match[1])
		return condition.Failure{Status: code, Detail: match[2]}
	}
	return condition.Failure{Detail: networkContext.ReplaceAllString(err, "")}
}
