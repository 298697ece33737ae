package series

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"

	"github.com/divvy-collector/divvy/try/compare"
)

// maxResponseBytes bounds the memory for decoding, which is several times as large.
const maxResponseBytes = 8 << 20

var (
	errLimit   = errors.New("the query exceeds a limit")
	errPartial = errors.New("the response is incomplete")
)

// Probe checks that the URL has Prometheus' query API. The tenants are not known before the trial, so a
// response that demands one is no error.
func Probe(ctx context.Context, o compare.Options) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	_, _, _, err := v1.NewAPI(tenantClient{Options: o}).Query(ctx, "vector(1)", time.Time{})
	if err == nil {
		return nil
	}

	remedy := "use the base URL of the query API, such as http://prometheus:9090 or https://mimir/prometheus"
	if rejection, ok := errors.AsType[*statusError](err); ok {
		if strings.Contains(rejection.text, "no org id") { // Mimir and Cortex
			return nil
		}
		if rejection.status == http.StatusUnauthorized || rejection.status == http.StatusForbidden {
			remedy = "use credentials that may read metrics; a token for basic authentication also needs the option username"
		}
	}
	return fmt.Errorf("cannot query metrics at %s%s: %w; %s", o.URL.Host, o.URL.Path, err, remedy)
}

type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the receiver returned status %d: %.300q", e.status, e.text)
}

// Is treats as a limit all statuses with which receivers reject large or slow queries.
func (e *statusError) Is(target error) bool {
	switch e.status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return target == errLimit
	}
	return false
}

// A tenantClient is the transport of Prometheus' API client. It rejects large and partial responses.
type tenantClient struct {
	compare.Options
	tenant string
}

func (c tenantClient) URL(endpoint string, args map[string]string) *url.URL {
	for name, value := range args {
		endpoint = strings.ReplaceAll(endpoint, ":"+name, value)
	}
	return c.Options.URL.JoinPath(endpoint)
}

func (c tenantClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	if c.tenant != "" {
		req.Header.Set("X-Scope-OrgID", c.tenant)
	}
	resp, err := c.Client.Do(req.WithContext(ctx))
	if outer, ok := errors.AsType[*url.Error](err); ok {
		err = outer.Err // the URL may have credentials
	}
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	if err != nil {
		return resp, nil, err
	}
	return resp, body, checkResponse(resp.StatusCode, body)
}

func checkResponse(status int, body []byte) error {
	if status != http.StatusOK {
		return &statusError{status, strings.TrimSpace(string(body))}
	}
	if len(body) > maxResponseBytes {
		return errLimit
	}

	var envelope struct{ IsPartial bool } // of VictoriaMetrics; other receivers send warnings
	if err := json.Unmarshal(body, &envelope); err != nil {
		return errors.New("the response is not the expected JSON")
	}
	if envelope.IsPartial {
		return errPartial
	}
	return nil
}

func checkWarnings(warnings v1.Warnings, err error) error {
	if err == nil && len(warnings) > 0 {
		return fmt.Errorf("%w: %.300q", errPartial, warnings[0])
	}
	return err
}
