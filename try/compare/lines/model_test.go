package lines

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

// A lokiModel implements the documented behaviour of Loki's query API.
type lokiModel struct {
	lines         []compare.Line // in the order of time
	maxEntries    int
	ignoresTenant bool
	cutsResponses bool
}

func (m *lokiModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	start, _ := time.Parse(time.RFC3339Nano, r.FormValue("start"))
	end, _ := time.Parse(time.RFC3339Nano, r.FormValue("end"))

	var visible []compare.Line
	var jobs []string
	for _, l := range m.lines {
		hasTenant := m.ignoresTenant || l.Tenant == r.Header.Get("X-Scope-OrgID")
		if hasTenant && start.UnixNano() <= l.Time && l.Time < end.UnixNano() {
			visible = append(visible, l)
			jobs = append(jobs, l.Labels.Get("job"))
		}
	}

	switch r.URL.Path {
	case "/loki/api/v1/label/job/values":
		json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": jobs})
	case "/loki/api/v1/query_range":
		m.serveRange(w, r, visible)
	default:
		http.NotFound(w, r)
	}
}

func (m *lokiModel) serveRange(w http.ResponseWriter, r *http.Request, lines []compare.Line) {
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	if limit > m.maxEntries {
		http.Error(w, "max entries limit per query exceeded", http.StatusBadRequest)
		return
	}

	expression, quoted, _ := strings.Cut(r.FormValue("query"), " |= ")
	text, _ := strconv.Unquote(quoted)
	streams, err := selector.Parse(expression)
	if err != nil || streams.Matches(compare.Line{}.Labels) {
		http.Error(w, "invalid selector", http.StatusBadRequest)
		return
	}
	if r.FormValue("direction") != "forward" {
		slices.Reverse(lines)
	}

	var results []any
	for i, l := range lines {
		isDuplicate := i > 0 && reflect.DeepEqual(l, lines[i-1])
		isSelected := streams.Matches(l.Labels) && strings.Contains(l.Text, text)
		if isDuplicate || !isSelected || len(results) == limit {
			continue
		}

		stream, metadata := l.Labels.Map(), l.Metadata.Map()
		stream["service_name"] = cmp.Or(stream["service_name"], stream["job"], "unknown_service")
		stream["__stream_shard__"] = fmt.Sprint(l.Time % 2)
		metadata["detected_level"] = "unknown"

		value := []any{fmt.Sprint(l.Time), l.Text}
		if r.Header.Get("X-Loki-Response-Encoding-Flags") == "categorize-labels" {
			value = append(value, map[string]any{"structuredMetadata": metadata})
		} else {
			maps.Copy(stream, metadata)
		}
		results = append(results, map[string]any{"stream": stream, "values": []any{value}})
	}

	slices.Reverse(results) // streams have no order
	body, _ := json.Marshal(map[string]any{"status": "success", "data": map[string]any{"result": results}})
	if m.cutsResponses {
		body = body[:len(body)/2]
	}
	w.Write(body)
}

func serve(t *testing.T, h http.Handler) compare.Options {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)

	base, _ := url.Parse(server.URL)
	return compare.Options{URL: base, Client: server.Client()}
}
