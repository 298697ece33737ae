package lines

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

// formatLokiSpan returns the parameters for s. Loki excludes the end.
func formatLokiSpan(s span) url.Values {
	return url.Values{"start": {formatTime(s.first)}, "end": {formatTime(s.last + 1)}}
}

func (c *client) listLokiJobs(ctx context.Context, tenant string, s span) ([]string, error) {
	body, err := c.get(ctx, tenant, "loki/api/v1/label/job/values", formatLokiSpan(s))
	if err != nil {
		return nil, err
	}

	var response struct {
		Status string
		Data   []string
	}
	if json.Unmarshal(body, &response) != nil || response.Status != "success" {
		return nil, errFormat
	}
	return response.Data, nil
}

func (c *client) readLokiPage(ctx context.Context, q query) ([]compare.Line, error) {
	expression := formatStreams(q.streams)
	if q.text != "" {
		expression += fmt.Sprintf(" |= %.*q", searchRunes, q.text)
	}

	parameters := formatLokiSpan(q.span)
	parameters.Set("query", expression)
	parameters.Set("direction", "forward")
	parameters.Set("limit", strconv.Itoa(c.pageLines))

	body, err := c.get(ctx, q.tenant, "loki/api/v1/query_range", parameters)
	if err != nil {
		return nil, err
	}
	return decodeLokiPage(body)
}

func decodeLokiPage(body []byte) (lines []compare.Line, err error) {
	var response struct {
		Status   string
		Warnings []string
		Data     struct {
			Result []struct {
				Stream map[string]string
				Values []json.RawMessage
			}
		}
	}
	if json.Unmarshal(body, &response) != nil || response.Status != "success" {
		return nil, errFormat
	}
	if len(response.Warnings) > 0 {
		return nil, fmt.Errorf("the response may be incomplete: %.200s", response.Warnings[0])
	}

	for _, result := range response.Data.Result {
		delete(result.Stream, "__stream_shard__")
		delete(result.Stream, "__time_shard__")
		stream := labels.FromMap(result.Stream)

		for _, value := range result.Values {
			line := compare.Line{Labels: stream}
			var ns string
			var categories struct{ StructuredMetadata map[string]string }
			if json.Unmarshal(value, &[]any{&ns, &line.Text, &categories}) != nil {
				return nil, errFormat
			}

			line.Metadata = labels.FromMap(categories.StructuredMetadata).WithoutEmpty()
			line.Time, err = strconv.ParseInt(ns, 10, 64)
			if err != nil {
				return nil, errFormat
			}
			lines = append(lines, line)
		}
	}
	return lines, nil
}
