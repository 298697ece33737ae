package deliver

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/version"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Reply is the response to one HTTP request. Err is set if there was no response.
type Reply struct {
	Status     int
	Err        error
	Text       string        // beginning of the body
	RetryAfter time.Duration // delay that the receiver requests; 0: none
	Repeated   bool          // the client has sent the request twice, and the first response was lost
}

// Outcome classifies the reply by its status. A signal may refine the result from the text.
//
// A status that concerns the sender or the address (a wrong password, a wrong path, a disabled
// receiver) does not reject the data, which stays queued until the problem is fixed.
func (r Reply) Outcome() Outcome {
	if r.Err != nil {
		return Failed
	}
	if r.IsMisdirected() {
		return Barred
	}

	switch r.Status {
	case http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusForbidden, http.StatusNotFound,
		http.StatusMethodNotAllowed, http.StatusProxyAuthRequired, http.StatusMisdirectedRequest:
		return Barred
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return Failed
	case http.StatusRequestEntityTooLarge:
		return TooLarge
	}

	switch r.Status / 100 {
	case 2:
		return Taken
	case 4:
		return Refused
	}
	return Failed // 5xx, and redirects that the client does not follow
}

// htmlTags are the beginnings of web pages, in lower case.
var htmlTags = []string{"<!doctype html", "<html", "<head", "<body", "<title", "<meta", "<script", "<form", "<h1", "<div", "<p>", "<a "}

// tlsPortTexts are responses without HTML to plain HTTP at a TLS port: of Go and Tomcat.
var tlsPortTexts = []string{"client sent an http request to an https server", "this combination of host and port requires tls"}

// IsMisdirected reports whether the request has not reached a receiver, although the status would
// settle its content: the response is a web page, or reports that the port needs TLS or that the path
// is unknown. The content type does not decide, because some frameworks label a plain "OK" as HTML.
func (r Reply) IsMisdirected() bool {
	settlesContent := r.Status/100 == 2 || r.Status == http.StatusBadRequest
	if r.Text == "" || !settlesContent {
		return false
	}

	if r.reportsUnknownPath() {
		return true
	}

	text := strings.ToLower(strings.TrimSpace(charset.Text(r.Text)))
	contains := func(s string) bool { return strings.Contains(text, s) }
	if strings.HasPrefix(text, "<") {
		return strings.HasPrefix(text, "<!--") || slices.ContainsFunc(htmlTags, contains)
	}
	return len(text) < 100 && slices.ContainsFunc(tlsPortTexts, contains)
}

// unknownPath matches the text with which VictoriaMetrics and VictoriaLogs answer 400 instead of
// 404. Older versions begin it with the request.
var unknownPath = regexp.MustCompile(`^(remoteAddr: [^;]*; requestURI: [^;]*; )?unsupported path requested`)

func (r Reply) reportsUnknownPath() bool {
	return r.Status == http.StatusBadRequest && unknownPath.MatchString(r.Text)
}

// describeMisdirection returns the cause and the remedy for a reply that IsMisdirected.
func (r Reply) describeMisdirection() string {
	excerpt := Text([]byte(r.Text[:min(len(r.Text), 200)]))
	if r.reportsUnknownPath() {
		return "check the URL's path: " + excerpt
	}

	text := strings.ToLower(r.Text)
	mentionsTLS := strings.Contains(text, "https") || strings.Contains(text, "tls") || strings.Contains(text, "ssl")
	if r.Status == http.StatusBadRequest && mentionsTLS {
		return "plain HTTP was sent to a TLS port: use https:// in the URL"
	}

	return "a web page instead of an acknowledgement: check the URL's path, and any proxy or login portal: " + excerpt
}

// classifyFailure returns the reason why the request has failed.
func (r Reply) classifyFailure() condition.Failure {
	switch {
	case r.Err != nil:
		return condition.Failure{Detail: condition.Summarise(r.Err)}
	case r.IsMisdirected():
		return condition.Failure{Status: r.Status, Detail: r.describeMisdirection()}
	}
	return condition.Failure{Status: r.Status, Detail: removeMarkup(r.Text)}
}

// markup matches the tags of a web page, and all that follows its title.
var markup = regexp.MustCompile(`(?is)</title>.*|<(?:style|script).*?(?:</\w+>|$)|<[^>]*>?`)

// removeMarkup returns the title or the text of a proxy's error page. Other responses are unchanged.
func removeMarkup(text string) string {
	if !strings.HasPrefix(text, "<") {
		return strings.ReplaceAll(text, "\r", "")
	}
	return strings.Join(strings.Fields(markup.ReplaceAllString(text, " ")), " ")
}

// Answer converts r to an Answer with the given outcome and blame.
func (r Reply) Answer(o Outcome, b Blame) Answer {
	a := Answer{Outcome: o, Blame: b, Unheard: r.Err != nil, Broken: r.Status == http.StatusInternalServerError}
	if o == Taken {
		return a
	}

	a.Repeated = r.Repeated
	a.Code = "http_" + strconv.Itoa(r.Status)
	a.Failure = r.classifyFailure()
	a.Text = Reason(r.Status, a.Failure.Detail, r.Err)

	a.TimedOut = IsTimeout(r.Err) || r.Status == http.StatusRequestTimeout || r.Status == http.StatusGatewayTimeout
	a.Throttled = o == Failed && r.Status == http.StatusTooManyRequests
	if o.isFailure() {
		a.RetryAfter = r.RetryAfter
	}
	return a
}

// UserAgent names divvy and its version, as linked into the binary.
func UserAgent() string {
	if version.Version == "" {
		return "divvy/devel"
	}
	return "divvy/" + strings.TrimPrefix(version.Version, "v")
}

// MaxText is the number of bytes that are kept of a response body.
const MaxText = 512

// Text returns a response body as valid UTF-8 for logging.
func Text(body []byte) string {
	return strings.ToValidUTF8(strings.TrimSpace(string(body)), "\uFFFD")
}

// Reason briefly describes why a request failed: by err if that is not nil, and otherwise by the
// status code and response text.
func Reason(code int, text string, err error) string {
	if err != nil {
		return status.HidePasswords(err.Error())
	}

	statusLine := strings.TrimSpace(fmt.Sprintf("%d %s", code, http.StatusText(code)))
	if text == "" {
		return statusLine
	}
	return statusLine + ": " + text
}

// maxRetryAfter bounds Retry-After, so that a wrong date cannot stop delivery for a year.
const maxRetryAfter = time.Hour

// RetryAfter parses a Retry-After header, which is a number of seconds or a date. It returns 0 if
// the header requests no delay.
func RetryAfter(value string, now time.Time) time.Duration {
	wait := time.Duration(0)
	if seconds, err := strconv.Atoi(value); err == nil {
		wait = time.Duration(min(seconds, int(maxRetryAfter/time.Second))) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		wait = date.Sub(now)
	}
	return max(0, min(wait, maxRetryAfter))
}
