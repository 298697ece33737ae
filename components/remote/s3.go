package remote

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// S3 returns the component type remote.s3.
func S3() component.Kind {
	return component.Of[s3Arguments, adapter.ContentExport]("remote.s3", newRemoteS3).
		As(accounting.RoleAuxiliary, component.OnlyReads).Fetches()
}

// s3Arguments are the arguments of remote.s3.
type s3Arguments struct {
	Path          string        `alloy:"path,attr"` // s3://BUCKET/KEY
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`
	IsSecret      bool          `alloy:"is_secret,attr,optional"` // the content is a secret
	Client        s3Client      `alloy:"client,block,optional"`
}

// s3Client selects the server and the credentials. Omitted values come from the AWS settings of the
// environment, the user or the machine.
type s3Client struct {
	Key           string            `alloy:"key,attr,optional"`
	Secret        alloytypes.Secret `alloy:"secret,attr,optional"`
	Endpoint      string            `alloy:"endpoint,attr,optional" check:"optional url"` // of a server other than Amazon's
	DisableSSL    bool              `alloy:"disable_ssl,attr,optional"`                   // trust any certificate
	PathStyle     bool              `alloy:"use_path_style,attr,optional"`                // HOST/BUCKET/KEY instead of BUCKET.HOST/KEY
	Region        string            `alloy:"region,attr,optional"`
	SigningRegion string            `alloy:"signing_region,attr,optional"` // empty: Region
}

// SetToDefault sets the documented defaults.
func (a *s3Arguments) SetToDefault() { *a = s3Arguments{PollFrequency: 10 * time.Minute} }

// Validate returns all argument errors, joined.
func (a *s3Arguments) Validate() error {
	errs := []error{adapter.CheckPositive("poll_frequency", a.PollFrequency)}
	if bucket, key := a.splitPath(); bucket == "" || key == "" {
		errs = append(errs, fmt.Errorf("path %q must be s3://BUCKET/KEY", a.Path))
	}
	if (a.Client.Key == "") != (a.Client.Secret == "") {
		errs = append(errs, errors.New("client: set both key and secret, or neither"))
	}
	return errors.Join(errs...)
}

// splitPath returns the bucket and key in Path, or empty strings if it is not an S3 path.
func (a *s3Arguments) splitPath() (bucket, key string) {
	rest, _ := strings.CutPrefix(a.Path, "s3://")
	if rest == a.Path {
		return "", ""
	}
	bucket, key, _ = strings.Cut(rest, "/")
	return bucket, key
}

// objectURL returns the URL of the object at an endpoint.
func (a *s3Arguments) objectURL(endpoint string) (string, error) {
	bucket, key := a.splitPath()
	u, err := url.Parse(strings.TrimRight(endpoint, "/"))
	if err != nil {
		return "", err
	}

	_, notIP := netip.ParseAddr(u.Hostname())
	// A wildcard certificate does not match a bucket name with dots.
	if a.Client.PathStyle || notIP == nil || strings.Contains(bucket, ".") {
		u.Path += "/" + bucket
	} else {
		u.Host = bucket + "." + u.Host
	}

	u.Path += "/" + key
	u.RawPath = s3Escape(u.Path)
	return u.String(), nil
}

// s3Escape escapes a path as S3 does when it checks a signature. Only unreserved characters and
// slashes remain, which is stricter than URL escaping.
func s3Escape(path string) string {
	var out strings.Builder
	for _, b := range []byte(path) {
		isLetter := ('a' <= b && b <= 'z') || ('A' <= b && b <= 'Z')
		isDigit := '0' <= b && b <= '9'
		if isLetter || isDigit || strings.IndexByte("-._~/", b) >= 0 {
			out.WriteByte(b)
		} else {
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	return out.String()
}

// A remoteS3 polls an object and exports its content whenever it changes. There is no export before
// the first successful poll. After a failure the last content remains exported.
type remoteS3 struct {
	log  *slog.Logger
	poll *cell.Cell[*s3Poll]
	out  adapter.Outlet[adapter.ContentExport]
}

// An s3Poll holds the arguments, client and last ETag.
type s3Poll struct {
	args   s3Arguments
	client *http.Client
	aws    *s3Settings // nil until the first request
	etag   string      // of the content that was exported
}

// s3Timeout bounds one request.
const s3Timeout = time.Minute

func newS3Poll(a s3Arguments) (*s3Poll, error) {
	client, err := newS3HTTPClient(a.Client, "")
	return &s3Poll{args: a, client: client}, err
}

// newS3HTTPClient returns a client that trusts the certificates in caFile, or those of the system
// if caFile is empty.
func newS3HTTPClient(c s3Client, caFile string) (*http.Client, error) {
	client, err := httpauth.NewPollingClient(config.HTTPClientConfig{
		FollowRedirects:      true,
		EnableHTTP2:          true,
		ProxyFromEnvironment: true,
		TLSConfig:            config.TLSConfig{InsecureSkipVerify: c.DisableSSL, CAFile: caFile},
	}, "remote.s3")
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}
	client.Timeout = s3Timeout
	return client, nil
}

// newRemoteS3 builds the component. Polling starts with Run.
func newRemoteS3(env component.Env, a s3Arguments) (component.Instance[s3Arguments], error) {
	p, err := newS3Poll(a)
	if err != nil {
		return nil, err
	}

	r := &remoteS3{log: env.Log, poll: cell.New(p), out: adapter.Outlet[adapter.ContentExport]{Export: env.Export}}
	r.out.Fail(errors.New("no response yet"))
	return r, nil
}

// Update triggers an immediate poll with the new arguments.
func (r *remoteS3) Update(a s3Arguments) error {
	p, err := newS3Poll(a)
	if err != nil {
		return err
	}
	r.poll.Set(p)
	return nil
}

// Run polls until ctx is done.
func (r *remoteS3) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		p, changed := r.poll.Get()
		r.pollUntilChanged(ctx, p, changed)
	}
	return nil
}

// pollUntilChanged polls until ctx is done or the arguments change.
func (r *remoteS3) pollUntilChanged(ctx context.Context, p *s3Poll, changed <-chan struct{}) {
	defer func() { p.client.CloseIdleConnections() }() // the first request replaces the client
	runPeriodically(ctx, changed, p.args.PollFrequency, func() error {
		err := r.pollOnce(ctx, p)
		if err != nil && ctx.Err() == nil && r.out.Fail(err) {
			r.log.Error(r.out.DescribeFailure("cannot read the object"), "path", p.args.Path, "err", err)
		}
		return err
	})
}

// pollOnce fetches and exports the object if it has changed.
func (r *remoteS3) pollOnce(ctx context.Context, p *s3Poll) error {
	req, err := p.newRequest(ctx)
	if err != nil {
		return err
	}

	resp, err := p.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRemoteBytes+1))
	switch {
	case resp.StatusCode == http.StatusNotModified:
		r.out.Set(component.Healthy, "polled")
		return nil
	case resp.StatusCode != http.StatusOK:
		return parseS3Error(resp.Status, body)
	case err != nil:
		return err
	case len(body) > maxRemoteBytes:
		return fmt.Errorf("object is longer than %d bytes", maxRemoteBytes)
	}

	p.etag = resp.Header.Get("ETag")
	content := alloytypes.OptionalSecret{IsSecret: p.args.IsSecret, Value: charset.Text(string(body))}
	r.out.Publish(adapter.ContentExport{Content: content}, "polled")
	return nil
}

// parseS3Error converts an error response to an error.
func parseS3Error(status string, body []byte) error {
	var details struct{ Code, Message string }
	if xml.Unmarshal(body, &details) != nil || details.Code == "" {
		return fmt.Errorf("server answered %s", status)
	}
	return fmt.Errorf("server answered %s: %s: %s", status, details.Code, details.Message)
}

// newRequest returns the signed request for the object.
func (p *s3Poll) newRequest(ctx context.Context) (*http.Request, error) {
	c := p.args.Client
	if p.aws == nil {
		settings, err := loadS3Settings(ctx)
		if err != nil {
			return nil, fmt.Errorf("read AWS settings: %w", err)
		}
		client, err := newS3HTTPClient(c, settings.caFile)
		if err != nil {
			return nil, err
		}
		p.aws = settings
		p.client = client
	}

	region := cmp.Or(c.Region, p.aws.Region, c.SigningRegion)
	endpoint, err := p.aws.resolveEndpoint(c.Endpoint, region)
	if err != nil {
		return nil, err
	}
	to, err := p.args.objectURL(endpoint)
	if err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, to, nil)
	if err != nil {
		return nil, err
	}
	if p.etag != "" {
		req.Header.Set("If-None-Match", p.etag)
	}

	credentials := aws.Credentials{AccessKeyID: c.Key, SecretAccessKey: string(c.Secret)}
	if c.Key == "" {
		if credentials, err = p.aws.Credentials.Retrieve(ctx); err != nil {
			return nil, fmt.Errorf("find AWS credentials: %w", err)
		}
	}

	emptySum := sha256.Sum256(nil)
	hash := hex.EncodeToString(emptySum[:])
	req.Header.Set("X-Amz-Content-Sha256", hash)
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	err = signer.SignHTTP(ctx, credentials, req, hash, "s3", cmp.Or(c.SigningRegion, region, "us-east-1"), time.Now())
	return req, err
}

// Health reports the outcome of the last poll.
func (r *remoteS3) Health() component.Health { return r.out.Health() }
