package condition

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"testing"
)

func TestSummaryOmitsAddressesAndKeepsTheReason(t *testing.T) {
	f := func(err error, want string) {
		t.Helper()
		if got := Summarise(&url.Error{Op: "Get", URL: "http://a:1", Err: err}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	dial := func(err error) error { return &net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: 1}, Err: err} }

	refused := dial(os.NewSyscallError("connect", errors.New("connection refused")))
	f(refused, "connection refused")
	f(fmt.Errorf("fetch token: %w (attempt: 2)", refused), "fetch token: connection refused (attempt: 2)")
	f(dial(&net.DNSError{Name: "a", IsNotFound: true}), "no such host")
	f(dial(&net.DNSError{Name: "a.has-no-agent.invalid."}), "no agent runs on the host")
	f(Wrap(refused, Condition{Detail: "no server"}), "no server")
}
