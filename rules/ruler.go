package rules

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

// A Ruler is the API of a server that evaluates rules. It is the one of Cortex.
type Ruler struct {
	URL    string // of the rules, such as http://mimir/prometheus/config/v1/rules
	Tenant string // "": none
	Client *http.Client
}

const (
	requestTimeout  = 30 * time.Second
	maxResponseSize = 256 << 20 // bytes of a list
)

// Refused is an answer that will be the same next time.
type Refused struct {
	Status int
	Text   string
}

// Error returns the ruler's words.
func (r Refused) Error() string {
	return fmt.Sprintf("the ruler answers %d: %s", r.Status, cmp.Or(r.Text, "it gives no reason"))
}

// isParseError reports whether the rule may be written for another kind of server: PrometheusRules
// are used for both languages, and without a selector a ruler gets all of them. Cortex gives no
// reason for an expression that it cannot parse.
func (r Refused) isParseError() bool { return r.Text == "" || strings.Contains(r.Text, "parse") }

// listGroups returns all groups of the tenant as the ruler writes them.
func (r Ruler) listGroups(ctx context.Context) (map[Place]string, error) {
	body, err := r.sendRequest(ctx, http.MethodGet, "", "")
	var rejected Refused
	if errors.As(err, &rejected) && rejected.Status == http.StatusNotFound && strings.Contains(rejected.Text, "no rule groups found") {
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

// applyChange makes one change. Deleting what is gone already is no error.
func (r Ruler) applyChange(ctx context.Context, c groupChange) error {
	method, path := http.MethodPost, "/"+url.PathEscape(c.Namespace)
	if c.text == "" {
		method, path = http.MethodDelete, path+"/"+url.PathEscape(c.Name)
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
		return fmt.Errorf("%w; if a proxy before the ruler does not pass on %%2F, set the separator of namespaces to something else than a slash, or leave slashes out of their template", err)
	}
	return err
}

// sendRequest asks the ruler. An answer that may be another one next time is no Refused.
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
	rejected := Refused{Status: resp.StatusCode, Text: strings.Join(strings.Fields(string(response[:min(len(response), 2000)])), " ")}
	switch {
	case rejected.Status/100 == 5, rejected.Status == http.StatusTooManyRequests, rejected.Status == http.StatusUnauthorized, rejected.Status == http.StatusForbidden:
		return nil, errors.New(rejected.Error())
	}
	return nil, rejected
}

// normaliseDuration returns a duration as Prometheus writes it.
func normaliseDuration(text string) string {
	if d, err := model.ParseDuration(text); err == nil && d != 0 {
		return d.String()
	}
	if text == "0s" || text == "0" {
		return ""
	}
	return text
}
