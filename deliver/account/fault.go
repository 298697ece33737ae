package account

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
)

// A Fault is the evidence that the settings of an endpoint are wrong. Peers see its value.
type Fault string

// The faults.
const (
	NoFault     Fault = ""             // the settings work, or the receiver has an outage
	Denied      Fault = "denied"       // the credentials are rejected or unreadable
	UnknownPath Fault = "unknown-path" // the server has no receiver at that path
	UnknownHost Fault = "unknown-host" // its name does not exist, or the URL is unusable
	WrongServer Fault = "wrong-server" // nothing has ever worked at that port, or with that scheme
)

// The codes of gRPC, which condition.Failure has in place of an HTTP status.
const (
	grpcNotFound         = 5
	grpcPermissionDenied = 7
	grpcUnimplemented    = 12
	grpcUnauthenticated  = 16
)

// The errors of requests without a response. gRPC and the Collector's exporters keep only their text.
var (
	unreadableText  = regexp.MustCompile(`unable to read (authorization|basic auth|headers file)`)
	redirectText    = regexp.MustCompile(`redirect(ed|s) to`)
	unknownHostText = regexp.MustCompile(`no such host|produced zero addresses|url must be|there is no URL|is-unusable`)
	wrongServerText = regexp.MustCompile(`connection refused|actively refused|certificate is valid for|` +
		`HTTP response to HTTPS|not look like a TLS handshake|frame too large`)
)

// FindFault returns the Fault that a response shows. hasWorked is true if the receiver has accepted a request
// before; a closed port is then an outage.
func FindFault(a deliver.Answer, hasWorked bool) Fault {
	if a.Outcome != deliver.Failed && a.Outcome != deliver.Barred {
		return NoFault
	}

	// Mimir and Loki respond with 401 to a probe without a tenant, although the credentials are right.
	if strings.Contains(a.Text, "no org id") {
		return NoFault
	}

	switch a.Failure.Status {
	case http.StatusUnauthorized, http.StatusForbidden, grpcPermissionDenied, grpcUnauthenticated:
		return Denied
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusMisdirectedRequest, grpcNotFound, grpcUnimplemented:
		return UnknownPath
	case http.StatusBadRequest, http.StatusOK: // see deliver.Reply.IsMisdirected
		return UnknownPath
	}

	switch {
	case a.Failure.Status/100 == 3:
		return UnknownPath
	case a.Failure.Status != 0: // a gateway may quote the errors below during an outage
		return NoFault
	case unreadableText.MatchString(a.Text):
		return Denied
	case redirectText.MatchString(a.Text):
		return UnknownPath
	case unknownHostText.MatchString(a.Text):
		return UnknownHost
	case wrongServerText.MatchString(a.Text) && !hasWorked:
		return WrongServer
	}
	return NoFault
}
