package exporter

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/exporters/cloudwatch"
)

// buildSettings converts the arguments, encoding the jobs in YACE's configuration format.
func (a cloudwatchArguments) buildSettings() cloudwatch.Settings {
	a = a.normalise()
	type object = map[string]any
	var discovery, static, custom []object

	for _, d := range a.Discovery {
		discovery = append(discovery, mergeMaps(d.Scope.toMap(), object{
			"type":                      d.Type,
			"customTags":                toSortedPairs(d.CustomTags, "key"),
			"searchTags":                toSortedPairs(d.SearchTags, "key"),
			"dimensionNameRequirements": d.Dimensions,
			"recentlyActiveOnly":        d.RecentlyActive,
			"period":                    toSeconds(d.Period),
			"length":                    toSeconds(d.Length),
			"delay":                     toSeconds(d.Delay),
			"addCloudwatchTimestamp":    d.Timestamp,
			"nilToZero":                 defaultToTrue(d.NilToZero),
			"metrics":                   convertAWSMetrics(d.Metrics, d.Period, d.Length),
		}))
	}

	for _, s := range a.Static {
		static = append(static, mergeMaps(s.Scope.toMap(), object{
			"name":       s.Name,
			"namespace":  s.Namespace,
			"customTags": toSortedPairs(s.CustomTags, "key"),
			"dimensions": toSortedPairs(s.Dimensions, "name"),
			"metrics":    convertAWSMetrics(s.Metrics, 0, 0),
		}))
	}

	for _, c := range a.Custom {
		custom = append(custom, mergeMaps(c.Scope.toMap(), object{
			"name":                      c.Name,
			"namespace":                 c.Namespace,
			"customTags":                toSortedPairs(c.CustomTags, "key"),
			"dimensionNameRequirements": c.Dimensions,
			"recentlyActiveOnly":        c.RecentlyActive,
			"period":                    toSeconds(c.Period),
			"length":                    toSeconds(c.Length),
			"delay":                     toSeconds(c.Delay),
			"addCloudwatchTimestamp":    c.Timestamp,
			"nilToZero":                 defaultToTrue(c.NilToZero),
			"metrics":                   convertAWSMetrics(c.Metrics, c.Period, c.Length),
		}))
	}

	file := object{"apiVersion": "v1alpha1", "sts-region": a.STSRegion}
	if len(discovery) > 0 {
		file["discovery"] = object{"exportedTagsOnMetrics": a.ExportedTags, "jobs": discovery}
	}
	if len(static) > 0 {
		file["static"] = static
	}
	if len(custom) > 0 {
		file["customNamespace"] = custom
	}

	text, err := yaml.Marshal(file)
	if err != nil {
		panic(fmt.Sprintf("BUG: cannot encode the jobs as YAML: %v", err))
	}
	return cloudwatch.Settings{Jobs: text, FIPS: !a.FIPSDisabled, Debug: a.Debug, SnakeCase: a.SnakeCase}
}

func mergeMaps(a, b map[string]any) map[string]any {
	maps.Copy(a, b)
	return a
}

func toSeconds(d time.Duration) int64 { return int64(d.Seconds()) }

func (s awsScope) toMap() map[string]any {
	roles := s.Roles
	if len(roles) == 0 {
		roles = []awsRole{{}}
	}
	return map[string]any{"regions": s.Regions, "roles": roles}
}

// toSortedPairs converts a map to a list of pairs, sorted by key.
func toSortedPairs(m map[string]string, key string) []map[string]string {
	out := []map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, map[string]string{key: k, "value": m[k]})
	}
	return out
}

// convertAWSMetrics converts metrics to YACE's format. The period and length default to the job's.
// If the job has no length either, the length is one period, which yields one value.
func convertAWSMetrics(list []awsMetric, period, length time.Duration) []map[string]any {
	var out []map[string]any
	for _, m := range list {
		if m.Period == 0 {
			m.Period = period
		}
		if m.Length == 0 {
			m.Length = length
		}
		if m.Length == 0 {
			m.Length = m.Period
		}

		out = append(out, map[string]any{
			"name":                   m.Name,
			"statistics":             m.Statistics,
			"period":                 toSeconds(m.Period),
			"length":                 toSeconds(m.Length),
			"nilToZero":              m.NilToZero,
			"addCloudwatchTimestamp": m.Timestamp,
		})
	}
	return out
}
