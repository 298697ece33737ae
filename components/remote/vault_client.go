package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
)

// A vaultClient is a client of Vault's HTTP API.
type vaultClient struct {
	http      *http.Client
	server    string
	namespace string
	options   vaultOptions
	cloud     awsEndpoints
	unwrapped string // secret ID of a wrapping token, which can be used once
}

// newVaultClient returns an error if a TLS file is unusable. Like Vault's own client, it reads the
// TLS settings from the environment, and reaches an agent at unix://PATH.
func newVaultClient(a vaultArguments) (*vaultClient, error) {
	tls, err := readVaultTLS()
	if err != nil {
		return nil, err
	}

	server := strings.TrimRight(a.Server, "/")
	socket, isLocal := strings.CutPrefix(server, "unix://")
	var options []config.HTTPClientOption
	if isLocal {
		server = "http://" + vaultSocketHost
		options = append(options, config.WithDialContextFunc(newSocketDialer(socket)))
	}

	client, err := httpauth.NewPollingClient(config.HTTPClientConfig{
		FollowRedirects:      true,
		EnableHTTP2:          true,
		ProxyFromEnvironment: true,
		TLSConfig:            tls,
	}, "remote.vault", options...)
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}
	client.Timeout = a.Client.Timeout
	client.CheckRedirect = checkVaultRedirect

	return &vaultClient{
		http:      client,
		server:    server,
		options:   a.Client,
		cloud:     defaultAWSEndpoints(),
		namespace: cmp.Or(a.Namespace, os.Getenv("VAULT_NAMESPACE")),
	}, nil
}

// checkVaultRedirect is httpauth.CheckRedirect, except that a standby server may name the active
// one. It does so with status 307 and the same path, and the new URL must not give up TLS.
func checkVaultRedirect(next *http.Request, before []*http.Request) error {
	err := httpauth.CheckRedirect(next, before)
	if !errors.Is(err, httpauth.ErrOtherOrigin) {
		return err
	}

	// A proxy in front of the standby may have removed a prefix.
	last := before[len(before)-1].URL
	isSameCall := strings.HasPrefix(next.URL.Path, "/v1/") && strings.HasSuffix(last.Path, next.URL.Path)
	isDowngrade := last.Scheme == "https" && next.URL.Scheme != "https"
	if next.Response.StatusCode == http.StatusTemporaryRedirect && isSameCall && !isDowngrade {
		return nil
	}
	return err
}

// vaultSocketHost stands for the Unix socket in URLs. No proxy is used for it.
const vaultSocketHost = "localhost"

// newSocketDialer returns a dialer that connects to socket for vaultSocketHost. The logins of clouds
// use the same client for other hosts.
func newSocketDialer(socket string) config.DialContextFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == vaultSocketHost+":80" {
			network = "unix"
			addr = socket
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
}

// readVaultTLS returns the TLS settings of the environment.
func readVaultTLS() (config.TLSConfig, error) {
	insecure, _ := strconv.ParseBool(os.Getenv("VAULT_SKIP_VERIFY"))
	c := config.TLSConfig{
		CertFile:           os.Getenv("VAULT_CLIENT_CERT"),
		KeyFile:            os.Getenv("VAULT_CLIENT_KEY"),
		ServerName:         os.Getenv("VAULT_TLS_SERVER_NAME"),
		InsecureSkipVerify: insecure,
	}

	file := os.Getenv("VAULT_CACERT")
	text := os.Getenv("VAULT_CACERT_BYTES")
	dir := os.Getenv("VAULT_CAPATH")

	var err error
	switch {
	case file != "":
		c.CAFile = file
	case text != "":
		c.CA = text
	case dir != "":
		c.CA, err = readAuthorities(dir)
	}
	return c, err
}

// readAuthorities returns the files below dir, one after the other.
func readAuthorities(dir string) (string, error) {
	var all []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		text, readErr := charset.ReadStream(filepath.Join(dir, name))
		if readErr == nil { // it fails for a directory
			all = append(all, string(text))
		}
		return err
	})

	if err != nil || len(all) == 0 {
		return "", fmt.Errorf("VAULT_CAPATH: %s has no readable certificates", dir)
	}
	return strings.Join(all, "\n"), nil
}

// A vaultToken is the result of a login.
type vaultToken struct {
	Text      string
	TTL       time.Duration // from the time of issue; 0: no expiry
	Renewable bool
}

// A vaultRequest is one call. A body makes it a POST.
type vaultRequest struct {
	path      string // below /v1/
	token     string
	namespace string // empty: the client's namespace
	body      any
}

// A vaultResponse holds the fields that divvy uses of Vault's common response format.
type vaultResponse struct {
	Auth *struct {
		Token     string `json:"client_token"`
		TTL       int    `json:"lease_duration"` // seconds
		Renewable bool   `json:"renewable"`
	} `json:"auth"`
	Data   map[string]any `json:"data"`
	Errors []string       `json:"errors"`
}

// token returns the token that a login or a renewal gave.
func (r vaultResponse) token() (vaultToken, error) {
	if r.Auth == nil || r.Auth.Token == "" {
		return vaultToken{}, errors.New("the response has no token")
	}
	return vaultToken{
		Text:      r.Auth.Token,
		TTL:       time.Duration(r.Auth.TTL) * time.Second,
		Renewable: r.Auth.Renewable,
	}, nil
}

// A vaultError is an unsuccessful response.
type vaultError struct {
	status int
	text   []string
}

// Error includes Vault's error messages, which contain no secrets.
func (e *vaultError) Error() string {
	text := fmt.Sprintf("Vault answered %d %s", e.status, http.StatusText(e.status))
	if len(e.text) > 0 {
		text += ": " + strings.TrimSpace(strings.Join(e.text, "; "))
	}
	return text
}

// isFinal reports whether a retry is useless. 412 means that a replica is behind.
func (e *vaultError) isFinal() bool {
	return e.status < 500 && e.status != http.StatusPreconditionFailed && e.status != http.StatusTooManyRequests
}

// sendWithRetries sends r and retries after failures.
func (c *vaultClient) sendWithRetries(ctx context.Context, r vaultRequest) (vaultResponse, error) {
	for try := 0; ; try++ {
		response, err := c.sendRequest(ctx, r)
		var rejection *vaultError
		isFinal := errors.As(err, &rejection) && rejection.isFinal()
		if err == nil || isFinal || try >= c.options.Retries {
			return response, err
		}
		if !backoff.Sleep(ctx, backoff.Delay(c.options.MinWait, c.options.MaxWait, try)) {
			return response, err
		}
	}
}

// sendRequest makes a single attempt.
func (c *vaultClient) sendRequest(ctx context.Context, r vaultRequest) (vaultResponse, error) {
	method := http.MethodGet
	var body []byte
	if r.body != nil {
		method = http.MethodPost
		var err error
		if body, err = json.Marshal(r.body); err != nil {
			return vaultResponse{}, err
		}
	}

	path := url.URL{Path: "/v1/" + strings.Trim(r.path, "/")}
	req, err := http.NewRequestWithContext(ctx, method, c.server+path.EscapedPath(), bytes.NewReader(body))
	if err != nil {
		return vaultResponse{}, err
	}

	req.Header.Set("X-Vault-Request", "true") // Vault Agent may require this header
	if r.token != "" {
		req.Header.Set("X-Vault-Token", r.token)
	}
	if namespace := cmp.Or(r.namespace, c.namespace); namespace != "" {
		req.Header.Set("X-Vault-Namespace", namespace)
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return vaultResponse{}, err
	}
	defer resp.Body.Close()

	var response vaultResponse
	d := json.NewDecoder(io.LimitReader(resp.Body, maxRemoteBytes))
	d.UseNumber()
	err = d.Decode(&response)
	switch {
	case resp.StatusCode >= 300:
		return response, &vaultError{resp.StatusCode, response.Errors}
	case err != nil && !errors.Is(err, io.EOF):
		return response, fmt.Errorf("read the response: %w", err)
	}
	return response, nil
}

// login obtains a token with the configured auth method.
func (c *vaultClient) login(ctx context.Context, a vaultArguments) (vaultToken, error) {
	var r vaultRequest
	switch {
	case a.Token != nil:
		return c.lookUpToken(ctx, string(a.Token.Token))
	case a.AppRole != nil:
		secret, err := c.appRoleSecret(ctx, *a.AppRole)
		if err != nil {
			return vaultToken{}, err
		}
		r = vaultRequest{
			path: "auth/" + cmp.Or(a.AppRole.Mount, "approle") + "/login",
			body: map[string]string{"role_id": a.AppRole.Role, "secret_id": secret},
		}
	case a.AWS != nil || a.Azure != nil || a.GCP != nil:
		var err error
		if r, err = c.newCloudLogin(ctx, a); err != nil {
			return vaultToken{}, err
		}
	case a.Kubernetes != nil:
		jwt, err := charset.ReadSecret(cmp.Or(a.Kubernetes.File, "/var/run/secrets/kubernetes.io/serviceaccount/token"))
		if err != nil {
			return vaultToken{}, err
		}
		r = vaultRequest{
			path: "auth/" + cmp.Or(a.Kubernetes.Mount, "kubernetes") + "/login",
			body: map[string]string{"role": a.Kubernetes.Role, "jwt": jwt},
		}
	case a.LDAP != nil:
		r = vaultRequest{
			path: "auth/" + cmp.Or(a.LDAP.Mount, "ldap") + "/login/" + a.LDAP.Username,
			body: map[string]string{"password": string(a.LDAP.Password)},
		}
	case a.UserPass != nil:
		r = vaultRequest{
			path: "auth/" + cmp.Or(a.UserPass.Mount, "userpass") + "/login/" + a.UserPass.Username,
			body: map[string]string{"password": string(a.UserPass.Password)},
		}
	case a.Custom != nil:
		data := map[string]string{}
		for name, value := range a.Custom.Data {
			data[name] = string(value)
		}
		r = vaultRequest{path: a.Custom.Path, namespace: a.Custom.Namespace, body: data}
	}

	response, err := c.sendWithRetries(ctx, r)
	if err != nil {
		return vaultToken{}, err
	}
	return response.token()
}

// lookUpToken fetches the TTL of a token. A token without permission for the lookup is assumed not
// to expire.
func (c *vaultClient) lookUpToken(ctx context.Context, text string) (vaultToken, error) {
	response, err := c.sendWithRetries(ctx, vaultRequest{path: "auth/token/lookup-self", token: text})
	var rejection *vaultError
	if errors.As(err, &rejection) && rejection.status == http.StatusForbidden {
		return vaultToken{Text: text}, nil
	}
	if err != nil {
		return vaultToken{}, err
	}

	t := vaultToken{Text: text}
	t.Renewable, _ = response.Data["renewable"].(bool)
	if ttl, ok := response.Data["ttl"].(json.Number); ok {
		seconds, _ := ttl.Int64()
		t.TTL = time.Duration(seconds) * time.Second
	}
	return t, nil
}

// appRoleSecret unwraps the secret ID, if it is wrapped.
func (c *vaultClient) appRoleSecret(ctx context.Context, a vaultAppRole) (string, error) {
	if !a.Wrapped {
		return string(a.Secret), nil
	}
	if c.unwrapped != "" {
		return c.unwrapped, nil
	}

	r := vaultRequest{path: "sys/wrapping/unwrap", token: string(a.Secret), body: struct{}{}}
	response, err := c.sendWithRetries(ctx, r)
	if err != nil {
		return "", fmt.Errorf("unwrap the secret ID: %w", err)
	}

	secret, ok := response.Data["secret_id"].(string)
	if !ok {
		return "", errors.New("the wrapping token has no secret_id")
	}
	c.unwrapped = secret
	return secret, nil
}

// renewToken extends the lease of t.
func (c *vaultClient) renewToken(ctx context.Context, t vaultToken) (vaultToken, error) {
	if !t.Renewable {
		return t, errors.New("the token cannot be renewed")
	}

	response, err := c.sendWithRetries(ctx, vaultRequest{path: "auth/token/renew-self", token: t.Text, body: struct{}{}})
	if err != nil {
		return t, err
	}

	renewed, err := response.token()
	if err == nil && renewed.TTL < t.TTL/2 { // the token is near its maximum TTL
		renewed.Renewable = false
	}
	return renewed, err
}

// readSecret returns the entries of the newest version of a secret.
func (c *vaultClient) readSecret(ctx context.Context, t vaultToken, a vaultArguments) (map[string]any, error) {
	mount, name := a.secretPath()
	response, err := c.sendWithRetries(ctx, vaultRequest{path: mount + "/data/" + name, token: t.Text})
	if err != nil {
		return nil, err
	}

	entries, ok := response.Data["data"].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("%s/%s has no data: it is deleted, or %s is not a KV version 2 engine", mount, name, mount)
	}
	return entries, nil
}
