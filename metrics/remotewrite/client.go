package remotewrite

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/storage/remote/azuread"
	"github.com/prometheus/prometheus/storage/remote/googleiam"
	"github.com/prometheus/sigv4"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// buildClientConfig returns the configuration of the endpoint's HTTP client.
func (e Endpoint) buildClientConfig() *httpsend.Config {
	c := &httpsend.Config{
		Name:          "remote_write",
		URL:           e.URL,
		Timeout:       e.Timeout,
		Headers:       e.Headers,
		HTTP:          e.HTTP,
		Replaceable:   e.TenantHeader,
		RoundRobinDNS: e.RoundRobinDNS,
		PreferHTTP2:   e.HTTP.EnableHTTP2, // off by default, so true is an explicit choice
	}

	if signer := (cloudSigner{e.SigV4, e.AzureAD, e.GoogleIAM}); signer != (cloudSigner{}) {
		c.Signer = signer
	}
	return c
}

// A cloudSigner authenticates requests with a cloud provider. One of its fields is set.
type cloudSigner struct {
	aws    *sigv4.SigV4Config
	azure  *azuread.AzureADConfig
	google *googleiam.Config
}

// WrapTransport implements httpsend.Signer.
func (s cloudSigner) WrapTransport(next http.RoundTripper) (http.RoundTripper, error) {
	switch {
	case s.aws != nil:
		return sigv4.NewSigV4RoundTripper(s.aws, next)
	case s.azure != nil:
		return azuread.NewAzureADRoundTripper(s.azure, next)
	}
	return googleiam.NewRoundTripper(s.google, next)
}

// A message is the record that is sent.
type message struct {
	wire.Record
	buffer *httpsend.Buffer // holds the body; may be nil
	tenant string           // empty: that of the endpoint's headers
}

// A response is the result of one request.
type response struct {
	deliver.Reply
	confirmed bool // written counts are present, so the receiver supports 2.0
	written   int  // samples and histograms
	exemplars int
	duration  time.Duration
}

// The headers of the two versions. They have no spare capacity, so append copies them.
var (
	header1 = []httpsend.Field{
		{Name: "Content-Encoding", Value: "snappy"},
		{Name: "Content-Type", Value: "application/x-protobuf"},
		{Name: "X-Prometheus-Remote-Write-Version", Value: "0.1.0"},
	}
	header2 = []httpsend.Field{
		{Name: "Content-Encoding", Value: "snappy"},
		{Name: "Content-Type", Value: "application/x-protobuf;proto=" + Message2},
		{Name: "X-Prometheus-Remote-Write-Version", Value: "2.0.0"},
	}
)

// postMessage sends one request. attempt is the number of earlier requests with the same samples.
func (e *endpoint) postMessage(ctx context.Context, r message, attempt int) (out response) {
	request := httpsend.Request{
		Header:   header1,
		Body:     r.Body,
		Buffer:   r.buffer,
		Attempt:  attempt,
		OnHeader: out.readHeader,
	}
	if r.Kind == wire.KindWrite2 {
		request.Header = header2
	}
	if r.tenant != "" {
		request.Header = append(request.Header, httpsend.Field{Name: e.config.Load().TenantHeader, Value: r.tenant})
	}
	if attempt > 0 {
		request.Header = append(request.Header, httpsend.Field{Name: "Retry-Attempt", Value: strconv.Itoa(attempt)})
	}

	start := time.Now()
	out.Reply = e.Client().Post(ctx, request)
	out.duration = time.Since(start)
	return out
}

// readHeader records the written counts that a 2.0 receiver reports.
func (r *response) readHeader(name, value []byte) {
	const prefix = "X-Prometheus-Remote-Write-"
	var count *int
	switch {
	case len(value) == 0:
		return
	case http1.Is(name, prefix+"Samples-Written"), http1.Is(name, prefix+"Histograms-Written"):
		count = &r.written
	case http1.Is(name, prefix+"Exemplars-Written"):
		count = &r.exemplars
	default:
		return
	}

	n, _ := strconv.Atoi(string(value)) // an invalid count is 0
	*count += n
	r.confirmed = true
}
