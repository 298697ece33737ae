package httpauth

import (
	"net/http"
	"slices"

	"github.com/prometheus/common/config"
)

// NewClient is like config.NewClientFromConfig, with the suites of SetCipherSuites and with
// CheckRedirect. With OAuth2, the client fetches a new token after a response with 401 and repeats
// the request, because a token may be revoked before it expires.
func NewClient(cfg config.HTTPClientConfig, name string, options ...config.HTTPClientOption) (*http.Client, error) {
	cfg.OAuth2 = guardTokenRequests(cfg.OAuth2)
	referToSecretFiles(&cfg)
	options = append(slices.Clip(options), config.WithNewTLSConfigFunc(buildTLSConfig), config.WithSecretManager(secretFiles{}))
	client, err := config.NewClientFromConfig(cfg, name, options...)
	if err != nil {
		return nil, err
	}

	client.CheckRedirect = ChooseRedirectPolicy(cfg.FollowRedirects)
	if cfg.OAuth2 == nil {
		return client, nil
	}

	client.Transport = RenewAfter401(client.Transport, func() (http.RoundTripper, error) {
		return config.NewRoundTripperFromConfig(cfg, name, options...)
	})
	return client, nil
}

// RenewAfter401 returns a transport that uses first. After a response with 401 it replaces that with
// a result of build, and repeats the request.
func RenewAfter401(first http.RoundTripper, build func() (http.RoundTripper, error)) http.RoundTripper {
	replace := func(old http.RoundTripper) (http.RoundTripper, error) {
		closeIdleConnections(old)
		return build()
	}
	return &renewingTransport{NewRenewable(first, replace)}
}

type renewingTransport struct {
	current *Renewable[http.RoundTripper]
}

func (t *renewingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	transport, renewals := t.current.Load()
	resp, err := transport.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusUnauthorized || !t.current.Renew(renewals) {
		return resp, err
	}

	again, ok := rewindRequest(req)
	if !ok {
		return resp, nil
	}
	_ = resp.Body.Close()

	transport, _ = t.current.Load()
	return transport.RoundTrip(again)
}

// rewindRequest returns a copy of a request that was sent, unless its body cannot be read again.
func rewindRequest(req *http.Request) (_ *http.Request, ok bool) {
	again := req.Clone(req.Context())
	if req.Body == nil || req.Body == http.NoBody {
		return again, true
	}
	if req.GetBody == nil {
		return nil, false
	}

	var err error
	again.Body, err = req.GetBody()
	return again, err == nil
}

func (t *renewingTransport) CloseIdleConnections() {
	transport, _ := t.current.Load()
	closeIdleConnections(transport)
}

func closeIdleConnections(transport http.RoundTripper) {
	(&http.Client{Transport: transport}).CloseIdleConnections()
}
