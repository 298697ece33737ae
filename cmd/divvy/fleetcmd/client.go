package fleetcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	promconfig "github.com/prometheus/common/config"
	"github.com/spf13/pflag"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
)

// defaultAddr is the default listen address of divvy run.
const defaultAddr = "127.0.0.1:12345"

const maxResponseBytes = 1 << 30

// An apiClient sends requests to the fleet API of one node. Flags set its fields.
type apiClient struct {
	Addr            string // host, host:port, or a URL with the prefix of the pages; empty: Default
	Default         string
	Username        string
	PasswordFile    string
	BearerTokenFile string
	CA, Cert, Key   string // PEM files
	ServerName      string
	Insecure        bool
	Timeout         time.Duration

	showScope func(note string) // gets a node's note about the data that its fleet does not see; may be nil
}

// registerFlags binds the fields to fs. There is no password flag, because all users of a machine
// can see the arguments of its processes.
func (c *apiClient) registerFlags(fs *pflag.FlagSet) {
	fs.StringVar(&c.Addr, "addr", c.Addr,
		"`host:port` or URL of the node to query; default: the environment variable DIVVY_ADDR, else "+defaultAddr)

	fs.StringVar(&c.Username, "username", c.Username, "user `name` for basic authentication")
	fs.StringVar(&c.PasswordFile, "password-file", c.PasswordFile, "`file` with the password for --username")
	fs.StringVar(&c.BearerTokenFile, "bearer-token-file", c.BearerTokenFile,
		"`file` with a token, for a proxy that requires one")

	fs.StringVar(&c.CA, "tls-ca", c.CA,
		"PEM `file` with the authorities that sign the node's certificate; empty: the system's")
	fs.StringVar(&c.Cert, "tls-cert", c.Cert, "PEM `file` with the client certificate")
	fs.StringVar(&c.Key, "tls-key", c.Key, "PEM `file` with its key")
	fs.StringVar(&c.ServerName, "tls-server-name", c.ServerName,
		"`name` expected in the node's certificate; empty: its address")
	fs.BoolVar(&c.Insecure, "tls-insecure-skip-verify", c.Insecure, "accept any certificate of the node")

	fs.DurationVar(&c.Timeout, "timeout", 10*time.Second, "how long to wait for the response")
}

// validate returns an error if the flags allow no request.
func (c *apiClient) validate() error {
	if _, err := parseAddr(cmp.Or(c.Addr, c.Default)); err != nil {
		return err
	}

	_, err := c.newHTTPClient()
	return err
}

// An apiRequest is a path of the API with its parameters.
type apiRequest struct {
	path   string // below /api/v0/fleet/
	params url.Values
	body   []byte // makes it a POST
}

// An apiResponse is the body and time of a successful response.
type apiResponse struct {
	body []byte
	at   time.Time // by the node's clock
}

// getJSON sends q and decodes the response into v. Its errors are an *Exit with the address, the
// cause and a remedy.
func (c *apiClient) getJSON(ctx context.Context, q apiRequest, v any) (result apiResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	err = c.doRequest(ctx, q, func(resp *http.Response) (err error) {
		if note := resp.Header.Get("Divvy-Scope"); note != "" && c.showScope != nil {
			c.showScope(note)
		}

		result, err = readResponse(resp, v)
		return err
	})
	return result, err
}

// doRequest passes the response to read. The timeout applies only until the response begins.
func (c *apiClient) doRequest(ctx context.Context, q apiRequest, read func(*http.Response) error) error {
	base, err := parseAddr(cmp.Or(c.Addr, c.Default))
	if err != nil {
		return exitFailed(err)
	}

	client, err := c.newHTTPClient()
	if err != nil {
		return exitFailed(err)
	}
	defer client.CloseIdleConnections()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(c.Timeout, func() { cancel(context.DeadlineExceeded) })
	resp, err := sendRequest(ctx, client, base, q)
	timeout.Stop()

	if err == nil {
		defer resp.Body.Close()
		err = read(resp)
	}
	if err != nil {
		return exitFailed(fmt.Errorf("query %s: %w", base.Redacted(), c.addRemedy(err)))
	}
	return nil
}

// parseAddr converts an address to a base URL. An address without a scheme uses plain HTTP, and the
// default port if it has none.
func parseAddr(addr string) (*url.URL, error) {
	text := addr
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}

	u, err := url.Parse(text)
	isValid := err == nil && u.Host != "" && slices.Contains([]string{"http", "https"}, u.Scheme)
	if !isValid {
		withoutCredentials := addr[strings.LastIndex(addr, "@")+1:]
		return nil, fmt.Errorf(
			"address %q is neither host:port nor the URL of a node, such as %s or https://divvy.example:12345/ui",
			withoutCredentials, defaultAddr)
	}

	if text != addr && u.Port() == "" {
		_, port, _ := net.SplitHostPort(defaultAddr)
		u.Host = net.JoinHostPort(u.Hostname(), port)
	}
	u.Path = strings.TrimSuffix(u.Path, "/")
	u.RawQuery = ""
	u.Fragment = ""
	return u, nil
}

// newHTTPClient returns a client with the credentials and TLS settings of the flags.
func (c *apiClient) newHTTPClient() (*http.Client, error) {
	if (c.PasswordFile == "") != (c.Username == "") {
		return nil, errors.New("--username and --password-file go together; give both or none")
	}

	cfg := promconfig.DefaultHTTPClientConfig
	if c.Username != "" {
		password, err := charset.ReadSecret(c.PasswordFile)
		if err != nil {
			return nil, fmt.Errorf("--password-file: %w", err)
		}
		cfg.BasicAuth = &promconfig.BasicAuth{Username: c.Username, Password: promconfig.Secret(password)}
	}
	if c.BearerTokenFile != "" {
		token, err := charset.ReadSecret(c.BearerTokenFile)
		if err != nil {
			return nil, fmt.Errorf("--bearer-token-file: %w", err)
		}
		cfg.Authorization = &promconfig.Authorization{Type: "Bearer", Credentials: promconfig.Secret(token)}
	}

	cfg.TLSConfig = promconfig.TLSConfig{
		CAFile:             c.CA,
		CertFile:           c.Cert,
		KeyFile:            c.Key,
		ServerName:         c.ServerName,
		InsecureSkipVerify: c.Insecure,
	}

	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("use the flags for credentials: %w", err)
	}
	return httpauth.NewClient(cfg, "divvy fleet")
}

// A statusError is a response with a status other than 200.
type statusError struct {
	status int
	text   string // first line of the body, unless that is HTML
	isTap  bool   // the request was for a tap
}

func (e *statusError) Error() string {
	if e.text == "" {
		return "the server returned " + statusText(e.status)
	}
	if e.status == http.StatusBadRequest {
		return strings.TrimSuffix(e.text, ".") // it names the invalid argument
	}
	return fmt.Sprintf("the server returned %s: %s", statusText(e.status), e.text)
}

// statusText formats a status code, such as 404 Not Found.
func statusText(status int) string {
	return strings.TrimSpace(fmt.Sprintf("%d %s", status, http.StatusText(status)))
}

// sendRequest returns a response with status 200, or an error such as a *statusError.
func sendRequest(ctx context.Context, client *http.Client, base *url.URL, q apiRequest) (*http.Response, error) {
	u := *base
	u.Path += "/api/v0/fleet/" + q.path
	u.RawQuery = q.params.Encode()

	method := http.MethodGet
	if q.body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(q.body))
	if err != nil {
		return nil, err
	}

	resp, err := client.Do(req)
	if err != nil || resp.StatusCode == http.StatusOK {
		return resp, err
	}

	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	text, _, _ := strings.Cut(strings.TrimSpace(string(body)), "\n")
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		text = "" // the first line of a proxy's page explains nothing
	}
	return nil, &statusError{status: resp.StatusCode, text: text, isTap: q.path == "tap"}
}

// readResponse decodes a response into v.
func readResponse(resp *http.Response, v any) (apiResponse, error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return apiResponse{}, err
	}
	if err := json.Unmarshal(body, v); err != nil {
		return apiResponse{}, fmt.Errorf("the response is not from a divvy node (%w); name another address with --addr", err)
	}

	result := apiResponse{body: body, at: time.Now()}
	if at, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		result.at = at
	}
	return result, nil
}

// addRemedy appends a suggested remedy to err, if there is one.
func (c *apiClient) addRemedy(err error) error {
	if outer, ok := errors.AsType[*url.Error](err); ok {
		err = outer.Err // the caller adds the URL
	}
	if remedy := c.suggestRemedy(err); remedy != "" {
		return fmt.Errorf("%w; %s", err, remedy)
	}
	return err
}

// suggestRemedy returns advice for err, or "".
func (c *apiClient) suggestRemedy(err error) string {
	var statusErr *statusError
	var name *net.DNSError
	var authority x509.UnknownAuthorityError
	var hostname x509.HostnameError
	var record tls.RecordHeaderError

	switch {
	case errors.As(err, &statusErr):
		return statusErr.suggestRemedy()
	case errors.Is(err, syscall.ECONNREFUSED):
		return "start divvy there, or name another node with --addr or DIVVY_ADDR"
	case errors.As(err, &name):
		return "name another node with --addr or DIVVY_ADDR"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("no response within --timeout %s", c.Timeout)
	case errors.As(err, &authority):
		return "name the authority that signed its certificate with --tls-ca"
	case errors.As(err, &hostname):
		return "set the expected name with --tls-server-name"
	case errors.As(err, &record), strings.Contains(err.Error(), "HTTP response to HTTPS client"):
		return "it speaks plain HTTP: use http:// in --addr"
	case strings.Contains(err.Error(), "tls: certificate required"):
		return "provide a client certificate with --tls-cert and --tls-key"
	}
	return ""
}

// suggestRemedy returns advice for the status, or "".
func (e *statusError) suggestRemedy() string {
	switch {
	case e.isTap && e.status == http.StatusForbidden:
		return "" // live debugging is off, and the text says how to enable it
	case strings.Contains(e.text, "--server.http."):
		return "" // the node names its own setting
	case e.status == http.StatusUnauthorized, e.status == http.StatusForbidden:
		return "give --username and --password-file, or --bearer-token-file"
	case e.status == http.StatusNotFound:
		return "it is not a divvy node, or is an older one; " +
			"if it is behind a proxy, add the prefix: --addr http://host:port/prefix"
	case strings.Contains(e.text, "HTTP request to an HTTPS server"):
		return "use https:// in --addr"
	}
	return ""
}
