package condition

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
)

// A Failure is the reason why a request has failed.
type Failure struct {
	Status int    `json:"status,omitempty"` // of HTTP or, below 100, of gRPC; 0: there was no response
	Detail string `json:"detail,omitempty"` // the text of the response, or the result of Summarise

	Example string `json:"example,omitempty"` // an affected series, or the sender
	Tenant  string `json:"tenant,omitempty"`  // of the request; empty: its data has none of its own
}

// A codedError is an error that carries a Condition.
type codedError struct {
	error
	condition Condition
}

// Unwrap returns the error without the Condition.
func (e codedError) Unwrap() error { return e.error }

// Wrap returns an error that has the text of err and carries c. It returns nil if err is nil.
func Wrap(err error, c Condition) error {
	if err == nil {
		return nil
	}
	return codedError{err, c}
}

// Errorf is like fmt.Errorf, and adds a code.
func Errorf(code Code, format string, args ...any) error {
	return Wrap(fmt.Errorf(format, args...), Condition{Code: code})
}

// FromError returns the Condition that err carries, which has no Code if there is none. Its Detail
// defaults to the text of err.
func FromError(err error) Condition {
	coded, _ := errors.AsType[codedError](err)
	c := coded.condition
	c.Detail = cmp.Or(c.Detail, err.Error())
	return c
}

// Summarise returns the text of err without the URLs, addresses and system calls of network errors,
// so that one fault has the same text for all servers. A Detail that err carries takes precedence.
func Summarise(err error) string {
	text := err.Error()
	for ; err != nil; err = errors.Unwrap(err) {
		switch e := err.(type) {
		case codedError:
			if e.condition.Detail != "" {
				return e.condition.Detail
			}
		case *net.DNSError:
			return strings.Replace(text, e.Error(), describeLookup(e), 1)
		case *url.Error, *net.OpError, *os.SyscallError:
			text = strings.Replace(text, e.Error(), fmt.Sprint(errors.Unwrap(e)), 1)
		}
	}
	return text
}

// NoAgent is the result of Summarise for the target that stands for a host without a ready agent.
const NoAgent = "no agent runs on the host"

// describeLookup omits the text of err, which may have the addresses of the resolver's connection.
func describeLookup(err *net.DNSError) string {
	switch {
	case strings.HasSuffix(err.Name, ".has-no-agent.invalid."): // the Helm chart's address for such a host
		return NoAgent
	case err.IsNotFound:
		return "no such host"
	case err.IsTimeout:
		return "the DNS lookup timed out"
	}
	return "the DNS lookup failed"
}
