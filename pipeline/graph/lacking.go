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

// A configuration of another collector may have hundreds of blocks whose kind
// divvy does not have. Each is a diagnostic of its own while the configuration
// is checked, with the kind as its Value, and they are folded into one for each
// kind at the end. What refers to such a block is a diagnostic too, so that it is
// not evaluated, but it would only repeat the first; its Value is follows.
const secondaryError = "follows"

// alloyNamespaces are what the names of Alloy's components begin with.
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

// reportUnsupported reports block b, whose kind divvy does not have.
func (p *reporter) reportUnsupported(b *ast.BlockStmt) {
	p.errorAtHeader(b, "divvy has no component %s yet", b.GetBlockName())
	p.list[len(p.list)-1].Value = b.GetBlockName()
}

// Summary returns all ds of a configuration as people are to read them: one
// diagnostic for each kind that divvy lacks, the most frequent first, and then
// the others in the order of Sort, without those that follow from another one.
func Summary(ds diag.Diagnostics) diag.Diagnostics {
	ds = Sort(ds)
	first, count := map[string]diag.Diagnostic{}, map[string]int{}
	var rest diag.Diagnostics
	for _, d := range ds {
		switch d.Value {
		case "":
			rest = append(rest, d)
		case secondaryError:
		default:
			if count[d.Value]++; count[d.Value] == 1 {
				first[d.Value] = d
			}
		}
	}
	var out diag.Diagnostics
	for _, kind := range slices.SortedFunc(maps.Keys(count), func(a, b string) int {
		return cmp.Or(count[b]-count[a], cmp.Compare(a, b))
	}) {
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

// renderUnsupportedHint writes what to do about the kinds that the first of ds name.
func renderUnsupportedHint(b *bytes.Buffer, ds diag.Diagnostics) {
	exporters := false
	for _, d := range ds {
		if d.Value == "" {
			break
		}
		exporters = exporters || strings.HasPrefix(d.Value, "prometheus.exporter.")
	}
	b.WriteString("Remove these blocks, and what refers to them.")
	if exporters {
		b.WriteString(" Run exporters as programs of their own, and scrape them with prometheus.scrape.")
	}
	b.WriteByte('\n')
}
