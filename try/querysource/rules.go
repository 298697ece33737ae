package querysource

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/try/queries"
)

type object = map[string]any

// newDocument returns a Document with the JSON of content.
func newDocument(path string, content any) queries.Document {
	data, err := json.Marshal(content)
	return queries.Document{Path: path, Content: data, Err: err}
}

// A rulePage is a response of Prometheus' /api/v1/rules.
type rulePage struct {
	Status   string
	Warnings []string
	Data     *struct {
		Groups         []ruleGroup
		GroupNextToken string
	}
}

type ruleGroup struct {
	Name            string
	Type            string  // the query language, in vmalert
	IntervalSeconds float64 `json:"interval"`
	Rules           []struct {
		Type, Name, Query   string
		ForSeconds          float64 `json:"duration"`
		Labels, Annotations map[string]string
	}
}

func (c *client) fetchRulePage(ctx context.Context, path, token string) (page rulePage, err error) {
	// The first request has no limit, so that a server with another way of paging returns all groups.
	// Prometheus accepts a token only with a limit.
	params := url.Values{"exclude_alerts": {"true"}}
	if token != "" {
		params.Set("group_next_token", token)
		params.Set("group_limit", "100")
	}

	err = c.getJSON(ctx, path+"?"+params.Encode(), &page)
	switch {
	case err != nil:
		return page, err
	case page.Status != "success" || page.Data == nil:
		return page, errFormat
	case len(page.Warnings) > 0: // a partial response of Thanos or Mimir
		return page, errors.New("rules may be missing; see the warnings at " + path + ", and try again")
	}
	return page, nil
}

// fetchRules adds a Document for each group of the first page and of the following ones.
func (c *client) fetchRules(ctx context.Context, path string, page rulePage, add func(queries.Document)) (err error) {
	count := 0
	for range maxPages {
		for _, g := range page.Data.Groups {
			if len(g.Rules) > 0 && g.Type != "graphite" && g.Type != "vlogs" {
				add(newDocument(fmt.Sprintf("%s (group %q)", c.server, g.Name), g.convertToFile()))
				count += len(g.Rules)
			}
		}
		c.reportProgress("rules read: %d", count)

		token := page.Data.GroupNextToken
		if token == "" {
			return nil
		}

		page, err = c.fetchRulePage(ctx, path, token)
		if err != nil {
			return err
		}
		if page.Data.GroupNextToken == token {
			break
		}
	}
	return errPaging
}

// convertToFile returns a rule file with the group.
func (g ruleGroup) convertToFile() object {
	var rules []object
	for _, r := range g.Rules {
		rule := object{"expr": r.Query, "labels": r.Labels, "annotations": r.Annotations}
		if r.Type == "recording" {
			rule["record"] = r.Name
		} else {
			rule["alert"] = r.Name
			rule["for"] = convertSeconds(r.ForSeconds)
		}
		rules = append(rules, rule)
	}
	return object{"groups": []object{{"name": g.Name, "interval": convertSeconds(g.IntervalSeconds), "rules": rules}}}
}

func convertSeconds(seconds float64) model.Duration {
	return model.Duration(seconds * float64(time.Second))
}
