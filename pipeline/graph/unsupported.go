package graph

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
)

// secondaryError is the Value of a diagnostic for a reference to an unknown component. Such a
// diagnostic prevents evaluation, but Summary omits it because it repeats the original error.
//
// A configuration for another collector may have hundreds of unsupported components. Each gets a
// diagnostic with the component type as its Value, and Summary merges them by type.
const secondaryError = "follows"

// alloyNamespaces lists the prefixes of Alloy's component names.
var alloyNamespaces = []string{
	"beyla", "database_observability", "discovery", "faro", "local", "loki",
	"mimir", "otelcol", "prometheus", "pyroscope", "remote",
}

// alternatives complete the message for components that only wrap another program.
var alternatives = map[string]string{
	"beyla.ebpf": "; run Beyla beside divvy with OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318, " +
		"and receive its data with otelcol.receiver.otlp and a block http",
	"pyroscope.java": "; start the JVM with -javaagent:pyroscope.jar and PYROSCOPE_SERVER_ADDRESS=http://127.0.0.1:8080, " +
		"and receive its profiles with pyroscope.receive_http",
}

// reportUnsupported reports that divvy does not have the component type of b.
func (r *reporter) reportUnsupported(b *ast.BlockStmt) {
	r.errorAtHeader(b, "divvy has no component %s yet", b.GetBlockName())
	r.list[len(r.list)-1].Value = b.GetBlockName()
}

// Summary prepares the diagnostics of a configuration for display. It returns one diagnostic for
// each unsupported component type, most frequent first, and then the others in the order of Sort,
// without secondary errors.
func Summary(ds diag.Diagnostics) diag.Diagnostics {
	ds = Sort(ds)

	first := map[string]diag.Diagnostic{}
	count := map[string]int{}
	var rest diag.Diagnostics
	for _, d := range ds {
		switch d.Value {
		case "":
			rest = append(rest, d)
		case secondaryError:
		default:
			count[d.Value]++
			if count[d.Value] == 1 {
				first[d.Value] = d
			}
		}
	}

	kinds := slices.SortedFunc(maps.Keys(count), func(a, b string) int {
		return cmp.Or(count[b]-count[a], cmp.Compare(a, b))
	})

	var out diag.Diagnostics
	for _, kind := range kinds {
		d := first[kind]
		blocks := "1 block"
		if count[kind] > 1 {
			blocks = fmt.Sprintf("%d blocks", count[kind])
		}
		d.Message += " (" + blocks + ")" + alternatives[kind]
		out = append(out, d)
	}
	return append(out, rest...)
}

// renderUnsupportedHint writes the suggested fix for the unsupported component types at the start
// of ds.
func renderUnsupportedHint(b *bytes.Buffer, ds diag.Diagnostics) {
	exporters := false
	for _, d := range ds {
		if d.Value == "" {
			break
		}
		exporters = exporters || strings.HasPrefix(d.Value, "prometheus.exporter.")
	}

	b.WriteString("Remove these blocks and the references to them.")
	if exporters {
		b.WriteString(" Run exporters as separate programs, and scrape them with prometheus.scrape.")
	}
	b.WriteByte('\n')
}
