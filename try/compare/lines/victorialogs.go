package lines

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

// noMessage begins the default of -defaultMsgValue, which is the text of empty lines and JSON lines.
const noMessage = "missing _msg field"

// formatVictoriaSpan writes all digits, because VictoriaLogs extends a shorter end to its precision.
func formatVictoriaSpan(s span) string {
	const layout = "2006-01-02T15:04:05.000000000Z"
	first, end := time.Unix(0, s.first).UTC(), time.Unix(0, s.last+1).UTC()
	return fmt.Sprintf("_time:[%s, %s)", first.Format(layout), end.Format(layout))
}

func (c *client) listVictoriaJobs(ctx context.Context, tenant string, s span) (jobs []string, err error) {
	parameters := url.Values{"query": {formatVictoriaSpan(s)}, "field": {"job"}}
	body, err := c.get(ctx, tenant, "select/logsql/stream_field_values", parameters)
	if err != nil {
		return nil, err
	}

	var response struct{ Values []struct{ Value string } }
	if json.Unmarshal(body, &response) != nil || response.Values == nil {
		return nil, errFormat
	}
	for _, v := range response.Values {
		jobs = append(jobs, v.Value)
	}
	return jobs, nil
}

func (c *client) readVictoriaPage(ctx context.Context, q query) ([]compare.Line, error) {
	expression := fmt.Sprintf("%s %s %s | sort by (_time) limit %d",
		formatVictoriaSpan(q.span), formatStreams(q.streams), formatVictoriaText(q.text), c.pageLines)

	body, err := c.get(ctx, q.tenant, "select/logsql/query", url.Values{"query": {expression}})
	if err != nil {
		return nil, err
	}
	return decodeVictoriaPage(body)
}

// formatVictoriaText returns filters for some fields of a text, of which any may have become the message.
func formatVictoriaText(text string) (filters string) {
	fields := map[string]string{}
	addFields(fields, text)

	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if len(filters) < maxMatcherBytes {
			prefix := fmt.Sprintf("%.*q*", searchRunes, fields[name])
			filters += fmt.Sprintf("(%q:=%s OR _msg:=%s) ", name, prefix, prefix)
		}
	}
	return filters
}

func decodeVictoriaPage(body []byte) (lines []compare.Line, err error) {
	for row := range bytes.Lines(body) {
		var fields map[string]string
		if json.Unmarshal(row, &fields) != nil {
			return nil, errFormat
		}

		stream, ok := parseStream(fields["_stream"])
		at, err := time.Parse(time.RFC3339Nano, fields["_time"])
		if !ok || err != nil {
			return nil, errFormat
		}

		text := fields[messageField]
		if strings.HasPrefix(text, noMessage) {
			text = ""
		}

		deleteReservedFields(fields)
		maps.DeleteFunc(fields, func(name, value string) bool {
			return name == messageField || value == "" || stream.Has(name)
		})
		lines = append(lines, compare.Line{Labels: stream, Metadata: labels.FromMap(fields), Time: at.UnixNano(), Text: text})
	}
	return lines, nil
}

// parseStream parses {a="1",b="2"}. Unlike linematch.ParseSelector, it preserves all white space in values.
func parseStream(text string) (labels.Labels, bool) {
	set := map[string]string{}
	for len(text) > len("{}") {
		name, rest, _ := strings.Cut(text[1:], "=")
		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return labels.EmptyLabels(), false
		}

		set[name], _ = strconv.Unquote(quoted)
		text = rest[len(quoted):]
	}
	return labels.FromMap(set), true
}
