package querysource

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/divvy-collector/divvy/try/queries"
)

// grafanaSettings are a part of the settings for Grafana's pages. Every user may read them, whereas
// /api/datasources can require an administrator (https://github.com/grafana/grafana/issues/39011).
type grafanaSettings struct {
	Datasources map[string]struct {
		Type, UID string
		IsDefault bool
		JSONData  struct{ TimeInterval, ServiceMap, TracesToMetrics any }
	}
	UnifiedAlertingEnabled bool
}

func (c *client) fetchSettings(ctx context.Context) (grafanaSettings, error) {
	settings := grafanaSettings{UnifiedAlertingEnabled: true}
	err := c.getJSON(ctx, "/api/frontend/settings", &settings)
	if err == nil && settings.Datasources == nil {
		err = errFormat
	}
	return settings, err
}

// convertToFile returns a file that provisions the data sources.
func (s grafanaSettings) convertToFile() object {
	sources := []object{}
	for name, d := range s.Datasources {
		sources = append(sources, object{
			"name":      name,
			"uid":       d.UID,
			"type":      d.Type,
			"isDefault": d.IsDefault,
			"jsonData": object{
				"timeInterval":    d.JSONData.TimeInterval,
				"serviceMap":      d.JSONData.ServiceMap,
				"tracesToMetrics": d.JSONData.TracesToMetrics,
			},
		})
	}
	return object{"datasources": sources}
}

func (c *client) fetchGrafana(ctx context.Context, settings grafanaSettings, add func(queries.Document)) error {
	add(newDocument(c.server.base+"/datasources", settings.convertToFile()))

	if err := c.fetchDashboards(ctx, add); err != nil {
		return err
	}

	if err := c.fetchLibraryPanels(ctx, add); err != nil {
		add(queries.Document{Path: c.server.base + "/library-panels", Place: "list of library panels", Err: err})
	}

	// The older type of alerts is part of the dashboards.
	if settings.UnifiedAlertingEnabled {
		if err := c.fetchGrafanaRules(ctx, add); err != nil {
			add(queries.Document{Path: c.server.base + "/alerting/list", Place: "list of rules", Err: err})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(settings.Datasources)) {
		d := settings.Datasources[name]
		if !queries.RunsPromQL(d.Type) {
			continue
		}

		place := fmt.Sprintf("rules of data source %q", name)
		if slices.Contains(c.server.skipRules, d.UID) || slices.Contains(c.server.skipRules, name) {
			c.reportProgress("skipping the %s", place)
			continue
		}

		if err := c.fetchSourceRules(ctx, d.UID, add); err != nil {
			err = fmt.Errorf("%w; if its rules do not matter, append ,skip-rules=%s to the URL", err, d.UID)
			add(queries.Document{Path: c.server.base + "/alerting/list", Place: place, Err: err})
		}
	}
	return ctx.Err()
}

// fetchSourceRules adds the rules that a data source evaluates. Grafana's alerting passes them on only for
// some plugins, and its proxy for the others. The data source has no ruler only if both lack the path.
func (c *client) fetchSourceRules(ctx context.Context, uid string, add func(queries.Document)) error {
	var failure error
	for _, prefix := range []string{"/api/prometheus/", "/api/datasources/proxy/uid/"} {
		path := prefix + url.PathEscape(uid) + "/api/v1/rules"
		page, err := c.fetchRulePage(ctx, path, "")

		switch {
		case err == nil:
			return c.fetchRules(ctx, path, page, add)
		case isUnknownPath(err):
		case findStatus(err) == http.StatusBadRequest: // also for a data source's 401
			failure = err
		default:
			return err
		}
	}
	return failure
}

func (c *client) fetchLibraryPanels(ctx context.Context, add func(queries.Document)) error {
	const pageSize = 100 // Grafana's default

	seen := map[string]bool{}
	for number := 1; number <= maxPages; number++ {
		var page struct {
			Result *struct {
				TotalCount int
				Elements   []struct {
					UID, Name string
					Model     object
				}
			}
		}
		if err := c.getJSON(ctx, fmt.Sprintf("/api/library-elements?perPage=%d&page=%d", pageSize, number), &page); err != nil {
			return err
		}
		if page.Result == nil {
			return errFormat
		}

		before := len(seen)
		for _, e := range page.Result.Elements {
			if !seen[e.UID] {
				seen[e.UID] = true
				path := fmt.Sprintf("%s/library-panels (%s)", c.server.base, e.Name)
				add(newDocument(path, object{"uid": e.UID, "model": e.Model}))
			}
		}

		// Grafana removes the forbidden panels from each page, so an empty one need not be the last.
		if len(seen) == before && number*pageSize >= page.Result.TotalCount {
			c.reportProgress("library panels read: %d", len(seen))
			return nil
		}
	}
	return errPaging
}

// fetchGrafanaRules adds the rules that Grafana evaluates itself. A Viewer may use this API, which
// has no pages.
func (c *client) fetchGrafanaRules(ctx context.Context, add func(queries.Document)) error {
	var byFolder map[string][]struct {
		Name, Interval string
		Rules          []object
	}
	if err := c.getJSON(ctx, "/api/ruler/grafana/api/v1/rules", &byFolder); err != nil {
		return err
	}

	count := 0
	for _, folder := range slices.Sorted(maps.Keys(byFolder)) {
		for _, g := range byFolder[folder] {
			// In a file, the queries are beside the labels and annotations.
			for _, rule := range g.Rules {
				fields, _ := rule["grafana_alert"].(object)
				delete(rule, "grafana_alert")
				maps.Copy(rule, fields)
			}

			path := fmt.Sprintf("%s/alerting/list (%s/%s)", c.server.base, folder, g.Name)
			add(newDocument(path, object{"groups": []object{{"name": g.Name, "interval": g.Interval, "rules": g.Rules}}}))
			count += len(g.Rules)
		}
	}

	c.reportProgress("rules read: %d", count)
	return nil
}
