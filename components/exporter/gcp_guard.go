package exporter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/api/monitoring/v3"
)

// maxGCPBuckets limits the buckets of a distribution. Cloud Monitoring allows 200.
const maxGCPBuckets = 1000

// A gcpTransport turns an incomplete response into an error of the request. stackdriver_exporter
// dereferences optional fields and allocates by the number of buckets in goroutines of its own.
type gcpTransport struct{ next http.RoundTripper }

func (t gcpTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil || resp.StatusCode/100 != 2 {
		return resp, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil {
		err = checkGCPResponse(body)
	}
	if err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}

	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

func checkGCPResponse(body []byte) error {
	var page *struct {
		MetricDescriptors []*struct{}
		TimeSeries        []*monitoring.TimeSeries
	}
	if err := json.Unmarshal(body, &page); err != nil {
		return err
	}
	if page == nil || slices.Contains(page.MetricDescriptors, nil) || slices.Contains(page.TimeSeries, nil) {
		return errors.New("an object is null")
	}

	for _, series := range page.TimeSeries {
		if err := checkGCPSeries(series); err != nil {
			return err
		}
	}
	return nil
}

// gcpNamePattern matches the metric types from which the library can derive a name.
var gcpNamePattern = regexp.MustCompile(`[a-zA-Z0-9]`)

func checkGCPSeries(s *monitoring.TimeSeries) error {
	if s.Metric == nil || s.Resource == nil || len(s.Points) == 0 || !gcpNamePattern.MatchString(s.Metric.Type) {
		return errors.New("a series has no metric, resource or points")
	}

	for _, labels := range []map[string]string{s.Metric.Labels, s.Resource.Labels} {
		for name := range labels {
			if name == "" || strings.HasPrefix(name, "__") {
				return fmt.Errorf("a series has the invalid label name %q", name)
			}
		}
	}

	for _, p := range s.Points {
		if p == nil || p.Interval == nil || p.Value == nil || !hasGCPValue(p.Value, s.ValueType) {
			return errors.New("a point has no interval or no valid value")
		}
		if end, err := time.Parse(time.RFC3339Nano, p.Interval.EndTime); err != nil || end.Unix() <= 0 {
			return fmt.Errorf("a point has the invalid end time %q", p.Interval.EndTime)
		}
	}
	return nil
}

func hasGCPValue(v *monitoring.TypedValue, valueType string) bool {
	switch valueType {
	case "BOOL":
		return v.BoolValue != nil
	case "INT64":
		return v.Int64Value != nil
	case "DOUBLE":
		return v.DoubleValue != nil
	case "DISTRIBUTION":
		if v.DistributionValue == nil || v.DistributionValue.BucketOptions == nil {
			return false
		}
		linear := v.DistributionValue.BucketOptions.LinearBuckets
		exponential := v.DistributionValue.BucketOptions.ExponentialBuckets
		return (linear == nil || uint64(linear.NumFiniteBuckets) <= maxGCPBuckets) &&
			(exponential == nil || uint64(exponential.NumFiniteBuckets) <= maxGCPBuckets)
	}
	return true // the exporter ignores other types
}
