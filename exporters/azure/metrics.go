package azure

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// A scope is the subject of a metric request: a resource, or a region of a subscription.
type scope struct {
	path     string
	resource string // the resource ID; empty: each series of the response has its own
	region   string
}

// A metric is one element of an Azure Monitor response.
type metric struct {
	Name struct {
		Value string `json:"value"`
	} `json:"name"`
	Unit   string   `json:"unit"`
	Series []series `json:"timeseries"`
}

type series struct {
	Metadata []struct {
		Name struct {
			Value string `json:"value"`
		} `json:"name"`
		Value string `json:"value"`
	} `json:"metadatavalues"`
	Data []map[string]any `json:"data"` // aggregations, and timeStamp
}

// fetchMetrics requests the named metrics of a scope.
func (c *Client) fetchMetrics(ctx context.Context, sc scope, names []string) ([]metric, error) {
	s := c.settings
	query := url.Values{
		"api-version":         {"2021-05-01"},
		"resultType":          {"Data"},
		"AutoAdjustTimegrain": {"true"},
		"timespan":            {s.Timespan},
		"interval":            {s.Interval},
		"metricnames":         {strings.Join(names, ",")},
		"ValidateDimensions":  {strconv.FormatBool(s.ValidateDimensions)},
	}

	set := func(name, value string) {
		if value != "" {
			query.Set(name, value)
		}
	}
	set("aggregation", strings.Join(s.Aggregations, ","))
	set("metricnamespace", s.Namespace)

	var filter []string
	path := sc.path
	if sc.region != "" {
		filter = append(filter, "Microsoft.ResourceId eq '*'")
		query.Set("region", sc.region)
		query.Set("metricnamespace", cmp.Or(s.Namespace, s.Type))
	} else if kind, ok := cutPrefixFold(s.Namespace, "microsoft.storage/storageaccounts/"); ok {
		path += "/" + kind + "/default" // such as blobServices
	}

	for _, name := range s.Dimensions {
		filter = append(filter, name+" eq '*'")
	}
	if len(filter) > 0 {
		query.Set("$filter", strings.Join(filter, " and "))
		query.Set("top", "100000000") // the series limit, which defaults to 10
	}

	var result struct {
		Value []metric `json:"value"`
	}
	err := c.doRequest(ctx, http.MethodGet, c.endpoint+path+"/providers/Microsoft.Insights/metrics?"+query.Encode(), nil, &result)
	return result.Value, err
}

// cutPrefixFold removes a prefix, ignoring case, and reports whether s has it.
func cutPrefixFold(s, prefix string) (string, bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return "", false
	}
	return s[len(prefix):], true
}

// parseDimensions returns the resource ID of a series and its dimensions as labels. A single
// dimension gets the label name "dimension".
func (s *series) parseDimensions(resource string) (id string, labels map[string]string) {
	id = resource
	labels = map[string]string{}
	for _, d := range s.Metadata {
		if strings.EqualFold(d.Name.Value, "microsoft.resourceid") {
			id = d.Value
			continue
		}
		if name := d.Name.Value; name != "" {
			labels["dimension"+invalidLabelChars.ReplaceAllString(strings.ToUpper(name[:1])+name[1:], "")] = d.Value
		}
	}

	if len(labels) == 1 {
		for _, value := range labels {
			return id, map[string]string{"dimension": value}
		}
	}
	return id, labels
}

// latestValues returns the newest value of each aggregation.
func (s *series) latestValues() map[string]float64 {
	out := map[string]float64{}
	for _, point := range s.Data {
		for _, name := range []string{"total", "minimum", "maximum", "average", "count"} {
			if value, ok := point[name].(float64); ok {
				out[name] = value
			}
		}
	}
	return out
}

// parseResourceID returns the parts of a resource ID, in lower case:
//
//	/subscriptions/ID/resourceGroups/GROUP/providers/PROVIDER/TYPE/NAME…
func parseResourceID(id string) (subscription, group, name string) {
	parts := strings.Split(strings.ToLower(strings.Trim(id, "/")), "/")
	parts = append(parts, make([]string, 8)...)

	if parts[0] == "subscriptions" {
		subscription, parts = parts[1], parts[2:]
	}
	if parts[0] == "resourcegroups" {
		group, parts = parts[1], parts[2:]
	}
	if parts[0] == "providers" {
		name = parts[3]
	}
	return subscription, group, name
}

var (
	placeholderPattern = regexp.MustCompile(`\{[^}]+\}`)
	invalidNameChars   = regexp.MustCompile(`[^a-z0-9_:]`)
	invalidLabelChars  = regexp.MustCompile(`[^a-zA-Z0-9_]`)
	toUnderscore       = strings.NewReplacer("-", "_", " ", "_", "/", "_", ".", "_")
)

// A familySet holds metric families by name.
type familySet map[string]*family

type family struct {
	help    string
	samples []sample
}

type sample struct {
	labels map[string]string
	value  float64
}

// addSample adds a sample, without the labels that the name template uses.
func (f familySet) addSample(s Settings, labels map[string]string, value float64) {
	used := map[string]bool{}
	expand := func(template string) string {
		return placeholderPattern.ReplaceAllStringFunc(template, func(name string) string {
			name = strings.Trim(name, "{}")
			if name == "type" {
				return cmp.Or(s.Namespace, s.Type)
			}
			used[name] = true
			return labels[name]
		})
	}

	help := expand(s.Help)
	clear(used)
	name := invalidNameChars.ReplaceAllString(strings.ToLower(toUnderscore.Replace(expand(s.Name))), "")
	maps.DeleteFunc(labels, func(label, _ string) bool { return used[label] })

	if f[name] == nil {
		f[name] = &family{help: help}
	}
	f[name].samples = append(f[name].samples, sample{labels, value})
}

// Describe sends no descriptors, because the names depend on the responses.
func (f familySet) Describe(chan<- *prometheus.Desc) {}

// Collect sends all samples. The series of one metric get the same label names, with empty values
// where needed.
func (f familySet) Collect(out chan<- prometheus.Metric) {
	for name, family := range f {
		all := map[string]string{}
		for _, s := range family.samples {
			maps.Copy(all, s.labels)
		}
		labels := slices.Sorted(maps.Keys(all))
		desc := prometheus.NewDesc(name, family.help, labels, nil)

		for _, s := range family.samples {
			values := make([]string, len(labels))
			for i, label := range labels {
				values[i] = s.labels[label]
			}
			m, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, s.value, values...)
			if err != nil {
				m = prometheus.NewInvalidMetric(desc, err)
			}
			out <- m
		}
	}
}
