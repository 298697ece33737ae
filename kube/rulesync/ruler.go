package rulesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v2"
)

// A Ruler is a client for a server that evaluates rules. It uses the Cortex ruler API.
type Ruler struct {
	URL    string // rules endpoint, such as http://mimir/prometheus/config/v1/rules
	Tenant string // optional
	Client *http.Client
}

const (
	requestTimeout  = 30 * time.Second
	maxResponseSize = 256 << 20 // bytes
)

// Refused is a permanent error response: a retry would get the same result.
type Refused struct {
	Status int
	Text   string
}

// Error returns the ruler's status code and message.
func (r Refused) Error() string {
	return fmt.Sprintf("the ruler returned %d: %s", r.Status, cmp.Or(r.Text, "no reason given"))
}

// isParseError reports whether the ruler probably failed to parse a rule, which may be meant for
// another type of server. PrometheusRules hold both PromQL and LogQL, and without a selector a
// ruler receives all of them. Cortex gives no reason for an expression that it cannot parse.
func (r Refused) isParseError() bool { return r.Text == "" || strings.Contains(r.Text, "parse") }

// listGroups returns all groups of the tenant, as formatted by the ruler.
func (r Ruler) listGroups(ctx context.Context) (map[Place]string, error) {
	body, err := r.sendRequest(ctx, http.MethodGet, "", "")
	var rejected Refused
	isNotFound := errors.As(err, &rejected) && rejected.Status == http.StatusNotFound
	if isNotFound && strings.Contains(rejected.Text, "no rule groups found") {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list rules: %w", err)
	}

	var all map[string][]yaml.MapSlice
	if err := yaml.Unmarshal(body, &all); err != nil {
		return nil, fmt.Errorf("read list of rules: %w", err)
	}

	have := map[Place]string{}
	for namespace, groups := range all {
		for _, g := range groups {
			text, err := yaml.Marshal(g)
			if err != nil {
				return nil, fmt.Errorf("read group of %s: %w", namespace, err)
			}

			var name struct {
				Name string `yaml:"name"`
			}
			if err := yaml.Unmarshal(text, &name); err != nil {
				return nil, fmt.Errorf("read group of %s: %w", namespace, err)
			}
			have[Place{namespace, name.Name}] = string(text)
		}
	}
	return have, nil
}

// applyChange writes or deletes one group. Deleting a missing group is not an error.
func (r Ruler) applyChange(ctx context.Context, c groupChange) error {
	method := http.MethodPost
	path := "/" + url.PathEscape(c.Namespace)
	if c.text == "" {
		method = http.MethodDelete
		path += "/" + url.PathEscape(c.Name)
	}

	_, err := r.sendRequest(ctx, method, path, c.text)
	var rejected Refused
	if !errors.As(err, &rejected) || rejected.Status != http.StatusNotFound {
		return err
	}

	if c.text == "" {
		return nil
	}
	if strings.Contains(path, "%2F") {
		return fmt.Errorf("%w; if a proxy in front of the ruler does not preserve %%2F, "+
			"use a namespace separator other than a slash, or remove slashes from the namespace template", err)
	}
	return err
}

// sendRequest sends a request to the ruler and returns the response body. Only permanent errors
// have the type Refused.
func (r Ruler) sendRequest(ctx context.Context, method, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, method, r.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.Tenant != "" {
		req.Header.Set("X-Scope-OrgID", r.Tenant)
	}

	resp, err := r.Client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return response, nil
	}

	text := string(response[:min(len(response), 2000)])
	rejected := Refused{Status: resp.StatusCode, Text: strings.Join(strings.Fields(text), " ")}
	if isRetryableStatus(rejected.Status) {
		return nil, errors.New(rejected.Error())
	}
	return nil, rejected
}

// isRetryableStatus reports whether a request that got this status may succeed later unchanged.
func isRetryableStatus(status int) bool {
	switch status {
	case http.StatusTooManyRequests, http.StatusUnauthorized, http.StatusForbidden:
		return true
	}
	return status/100 == 5
}

// normaliseDuration formats a duration as Prometheus does. It returns "" for zero.
func normaliseDuration(text string) string {
	if d, err := model.ParseDuration(text); err == nil && d != 0 {
		return d.String()
	}
	if text == "0s" || text == "0" {
		return ""
	}
	return text
}
