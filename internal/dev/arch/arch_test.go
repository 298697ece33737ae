// Package arch tests the architecture: the allowed imports between packages, and the rules for
// sizes and names in CONTRIBUTING.md. A failure names the file, the rule and the remedy.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/divvy-collector/divvy/"

// mayImport lists, for each package or directory tree (ending in "/"), the packages of this module
// that it may import. The first entry that matches the importing package applies. Test files are
// exempt.
var mayImport = []struct {
	from string
	to   []string
}{
	// Deprecated packages import only their replacements.
	{"metrics/plainhttp", []string{"plainhttp"}},
	{"metrics/remote/post", []string{"deliver/post"}},
	{"telemetry/answer", []string{"deliver"}},

	{"cell", nil},
	{"internal/base/atomicfile", []string{"vfs"}},
	{"internal/logs/positions", []string{"vfs"}},
	{"internal/logs/logsource", []string{"logs", "telemetry/live"}},
	{"internal/runtime/accounting", nil},
	{"internal/telemetry/volume", []string{"fleet/report/selector"}},
	{"internal/base/backoff", nil},
	{"internal/discovery/zookeeper", nil},
	{"internal/discovery/sdguard", []string{"internal/clients/cloudguard", "internal/clients/consulguard", "internal/telemetry/targetlist", "internal/discovery/zookeeper"}},
	{"internal/telemetry/targetlist", []string{"telemetry"}},
	{"internal/kube/kubesd", []string{"kube", "kube/watch"}},
	{"internal/kube/podtargets", []string{"fleet/owner", "internal/fleet/hostshare", "internal/kube/kubesd", "internal/telemetry/targetlist", "kube", "kube/watch", "telemetry"}},
	{"internal/fleet/hostshare", []string{"cell", "fleet/owner"}},
	{"internal/kube/topology", []string{"cell", "fleet/owner", "kube", "kube/watch"}},
	{"internal/base/cache", nil},
	{"internal/base/keyindex", nil},
	{"internal/exporters/connguard", nil},
	{"internal/exporters/kafkastats", []string{"internal/exporters/connguard", "internal/discovery/zookeeper"}},
	{"internal/kube/kubeguard", nil},
	{"internal/clients/cloudguard", nil},
	{"internal/clients/consulguard", nil},
	{"internal/clients/vaultlogin", []string{"internal/clients/cloudguard"}},
	{"internal/base/atomictime", nil},
	{"internal/runtime/decodesize", nil},
	{"internal/telemetry/otlpjson", []string{"internal/runtime/accounting"}},
	{"internal/base/protofield", nil},
	{"internal/runtime/memory", []string{"internal/base/backoff"}},
	{"internal/exporters/sqlguard", nil},
	{"internal/exporters/relay", nil},
	{"internal/runtime/supervise", nil},
	{"internal/exporters/tdsguard", nil},
	{"internal/otel/fluent", nil},
	{"internal/exporters/github", nil},
	{"internal/logs/yearless", nil},
	{"internal/otel/admission", []string{"internal/otel/otelserver"}},
	{"internal/runtime/listener", []string{"cell"}},
	{"internal/otel/otelserver", []string{"internal/runtime/listener"}},
	{"internal/runtime/httpbody", nil},
	{"internal/logs/sourcemaps", nil},
	{"internal/logs/logbatch", []string{"internal/runtime/httpbody", "internal/logs/logsource", "internal/deliver/writer", "logs", "logs/arrival", "telemetry"}},
	{"internal/logs/logdrain", []string{"cell", "internal/runtime/httpbody", "internal/logs/logbatch"}},
	{"internal/logs/faro", []string{"internal/runtime/httpbody", "internal/logs/logbatch", "internal/logs/sourcemaps", "internal/deliver/writer"}},
	{"internal/logs/kafka", []string{"cell", "internal/runtime/httpbody", "internal/exporters/kafkastats", "internal/logs/logbatch", "logs"}},
	{"internal/profiles/hostprofile", []string{"cell", "profiles", "telemetry", "telemetry/live"}},
	{"internal/otel/otelexporter", []string{"deliver", "internal/logs/kafka", "otel", "otel/wire"}},
	{"internal/otel/otelreceiver", []string{"internal/logs/kafka", "internal/deliver/writer", "otel/wire", "internal/runtime/listener", "internal/otel/otelserver"}},
	{"internal/telemetry/redact", []string{"telemetry/status"}},
	{"internal/clients/probe", []string{"telemetry/status"}},
	{"panics", nil},
	{"vfs/", nil},
	{"telemetry/sinktest", []string{"telemetry"}},
	{"telemetry/live", nil},
	{"telemetry/status", []string{"telemetry", "fleet/owner"}},
	{"telemetry/enrich", []string{"telemetry"}},
	{"telemetry", nil},
	{"queue/", []string{"vfs/"}},
	{"plainhttp", nil},
	{"internal/clients/httpauth", nil},
	{"internal/clients/tlsclient", []string{"plainhttp"}},
	{"deliver/post", []string{"internal/clients/tlsclient", "plainhttp"}},
	{"deliver/turn", nil},
	{"deliver", []string{"cell", "queue", "telemetry/status", "vfs"}},
	{"internal/deliver/order", []string{"fleet/owner"}},
	{"internal/deliver/httpsend", []string{"deliver", "deliver/post", "internal/clients/httpauth", "internal/clients/tlsclient", "plainhttp"}},
	{"internal/deliver/writer", []string{"cell", "deliver", "fleet/owner", "internal/deliver/httpsend", "internal/deliver/order", "queue", "telemetry/status", "vfs"}},
	{"fleet/owner", nil},
	{"fleet/schedule", []string{"cell", "fleet/owner"}},
	{"fleet/handover/", []string{"fleet/owner", "fleet/handover"}},
	{"internal/fleet/ownership", []string{"internal/base/keyindex", "internal/telemetry/targetlist", "fleet/handover/", "fleet/owner", "fleet/schedule"}},
	{"fleet/once", []string{"cell", "fleet/handover/", "fleet/owner", "fleet/schedule", "internal/fleet/ownership"}},
	{"internal/fleet/tap", []string{"fleet/report/selector", "telemetry/live", "telemetry/status"}},
	{"internal/base/configdiff", nil},
	{"fleet/", []string{"internal/base/configdiff", "internal/fleet/tap", "vfs", "cell", "telemetry", "telemetry/status", "fleet/"}},
	{"metrics/exposition", nil},
	{"metrics/scrape/fetch", []string{"internal/clients/tlsclient", "plainhttp"}},
	{"metrics/scrape/inflate", nil},
	{"internal/metrics/protopage", nil},
	{"metrics/scrape/walk", []string{"internal/metrics/protopage", "telemetry", "telemetry/live", "metrics/exposition", "metrics/scrape/fetch", "metrics/scrape/inflate"}},
	{"metrics/scrape", []string{"internal/clients/httpauth", "internal/clients/tlsclient", "internal/base/keyindex", "cell", "internal/telemetry/targetlist", "telemetry", "telemetry/live", "telemetry/status", "metrics/scrape/fetch", "metrics/scrape/walk", "internal/fleet/ownership", "fleet/handover/", "fleet/owner", "fleet/schedule"}},
	{"metrics/scrape/jobs", []string{"cell", "telemetry", "telemetry/live", "telemetry/status", "metrics/scrape", "metrics/relabel", "fleet/owner", "fleet/schedule"}},
	{"metrics/relabel", []string{"telemetry", "telemetry/enrich", "telemetry/live"}},
	{"metrics/remote", []string{"deliver", "internal/clients/cloudguard", "internal/deliver/httpsend", "internal/deliver/order", "internal/deliver/writer", "telemetry", "telemetry/live", "telemetry/status", "queue", "vfs", "metrics/remote/wire", "plainhttp"}},
	{"metrics/remote/wire", []string{"telemetry", "queue"}},
	{"profiles/scrape/wire", nil},
	{"metrics/echo", []string{"telemetry", "telemetry/live"}},
	{"metrics/receive", []string{"telemetry", "telemetry/live"}},
	{"metrics/textfile", []string{"local/text"}},
	{"metrics/otlp", []string{"metrics/receive", "telemetry"}},
	{"metrics/", []string{"telemetry"}},
	{"profiles", []string{"telemetry"}},
	{"profiles/push", []string{"deliver", "internal/deliver/httpsend", "internal/deliver/writer", "profiles", "queue", "telemetry", "telemetry/live", "telemetry/status", "vfs"}},
	{"profiles/scrape/", []string{"cell", "internal/fleet/ownership", "fleet/handover/", "fleet/owner", "fleet/schedule", "profiles", "profiles/scrape/", "telemetry", "telemetry/live", "telemetry/status"}},
	{"profiles/", []string{"profiles", "telemetry", "telemetry/live"}},
	{"logs", []string{"telemetry"}},
	{"logs/push", []string{"deliver", "internal/deliver/httpsend", "internal/deliver/order", "internal/deliver/writer", "logs", "queue", "telemetry", "telemetry/live", "telemetry/status", "vfs"}},
	{"logs/podlogs", []string{"internal/telemetry/targetlist", "kube/watch", "telemetry"}},
	{"logs/kubeevents", []string{"internal/logs/logsource", "internal/logs/positions", "cell", "fleet/once", "fleet/owner", "kube", "logs", "telemetry", "telemetry/live", "vfs"}},
	{"logs/docker", []string{"logs/places", "internal/logs/logsource", "internal/logs/positions", "cell", "local/dockerd", "logs", "telemetry", "telemetry/live", "vfs"}},
	{"logs/kube", []string{"internal/base/keyindex", "internal/telemetry/targetlist", "logs/places", "internal/logs/logsource", "internal/fleet/ownership", "internal/logs/positions", "cell", "fleet/handover/", "fleet/owner", "fleet/schedule", "kube", "logs", "telemetry", "telemetry/live", "vfs"}},
	{"logs/", []string{"internal/logs/tiebreak", "internal/logs/yearless", "internal/logs/logsource", "internal/logs/positions", "internal/runtime/listener", "local/text", "logs", "logs/", "telemetry", "telemetry/live", "vfs"}},
	{"otel", []string{"cell", "deliver", "internal/runtime/listener", "internal/deliver/writer", "internal/otel/", "otel/wire", "queue", "telemetry/live", "telemetry/status", "vfs"}},
	{"internal/otel/backlog", []string{"deliver", "internal/deliver/order", "internal/deliver/writer", "internal/otel/connect", "internal/otel/instrument", "internal/otel/record", "otel/wire", "queue", "telemetry/status", "vfs"}},
	{"internal/otel/connect", []string{"internal/otel/otelserver", "otel/wire", "telemetry/live"}},
	{"internal/otel/instrument", nil},
	{"internal/otel/intake", []string{"internal/otel/fluent", "internal/runtime/listener", "internal/otel/otelserver", "internal/deliver/writer", "internal/otel/connect", "otel/wire"}},
	{"internal/otel/journal", []string{"internal/deliver/writer", "internal/otel/connect", "internal/otel/record", "otel/wire", "queue"}},
	{"internal/otel/lifecycle", []string{"internal/runtime/listener", "internal/otel/otelserver", "internal/otel/connect", "otel/wire"}},
	{"internal/otel/record", []string{"otel/wire", "queue"}},
	{"otel/batch", []string{"otel", "otel/wire"}},
	{"otel/export", []string{"deliver", "internal/deliver/httpsend", "otel", "otel/wire"}},
	{"otel/detect", []string{"internal/clients/cloudguard"}},
	{"otel/hostinfo", nil},
	{"otel/spanlogs", nil},
	{"otel/wire", nil},
	{"otel/balance", []string{"cell", "deliver", "internal/deliver/writer", "fleet/owner", "otel", "telemetry/live", "telemetry/status"}},
	{"internal/otel/tailsampling", []string{"cell", "fleet/owner", "internal/otel/otelserver", "internal/deliver/writer", "otel/balance", "otel/wire"}},
	{"otel/members", []string{"internal/clients/cloudguard", "kube/watch"}},
	{"otel/spanmetrics", nil},
	{"exporters/", []string{"internal/exporters/connguard", "internal/exporters/sqlguard", "cell", "internal/runtime/listener", "exporters/flags", "internal/clients/cloudguard"}},
	{"discovery/", []string{"internal/kube/podtargets", "internal/telemetry/targetlist", "internal/clients/cloudguard", "cell", "telemetry", "discovery/", "internal/discovery/sdguard", "local/"}},
	{"kube/", []string{"fleet/owner", "internal/fleet/hostshare", "internal/kube/kubesd", "internal/kube/podtargets", "internal/base/keyindex", "internal/telemetry/targetlist", "internal/kube/kubeguard", "cell", "telemetry", "kube/", "discovery/region", "internal/discovery/sdguard"}},
	{"convert", []string{"pipeline/component", "pipeline/graph"}},
	{"remotecfg", []string{"vfs", "cell"}},
	{"rules", []string{"kube/operator/refs", "kube/operator/translate", "kube/watch"}},
	{"pipeline/component", []string{"internal/fleet/hostshare", "cell", "fleet/once", "fleet/owner", "fleet/schedule", "telemetry", "telemetry/status", "telemetry/live"}},
	{"pipeline/", []string{"cell", "fleet/owner", "internal/telemetry/redact", "local/text", "telemetry", "telemetry/status", "telemetry/live", "pipeline/"}},
	{"components/args", []string{"local/text", "pipeline/component", "telemetry", "telemetry/status"}},
	{"components/delivery", []string{"components/args", "deliver", "internal/deliver/writer", "pipeline/component", "telemetry/status"}},
	{"components/finders", []string{"components/args", "discovery/", "local/dockerd"}},
	{"components/listen", []string{"cell", "internal/runtime/listener", "local/text", "pipeline/component", "telemetry/status"}},
	{"components/", []string{"cell", "internal/logs/faro", "internal/profiles/hostprofile", "internal/logs/kafka", "internal/logs/logbatch", "internal/logs/logdrain", "internal/logs/logsource", "internal/otel/otelexporter", "internal/logs/sourcemaps", "internal/fleet/hostshare", "internal/kube/podtargets", "internal/telemetry/targetlist", "vfs", "internal/otel/admission", "internal/clients/cloudguard", "internal/exporters/connguard", "internal/clients/consulguard", "internal/exporters/kafkastats", "internal/exporters/github", "internal/runtime/listener", "internal/otel/otelreceiver", "internal/telemetry/redact", "internal/exporters/relay", "internal/otel/tailsampling", "internal/exporters/tdsguard", "internal/clients/vaultlogin", "internal/deliver/writer", "telemetry", "telemetry/enrich", "telemetry/status", "telemetry/live", "pipeline/component", "components/args", "components/delivery", "components/exporter", "components/finders", "internal/components/", "components/kubernetes", "components/listen", "components/loki", "components/otelcol", "components/pyroscope", "logs", "logs/", "metrics/", "profiles/", "discovery/", "exporters/", "fleet/once", "fleet/owner", "fleet/schedule", "local/", "kube/", "otel", "otel/", "rules"}},
	{"docs", nil},
	{"web/", []string{"cell", "docs", "internal/web/snippet", "internal/fleet/tap", "fleet/", "internal/runtime/listener", "internal/telemetry/redact", "panics", "pipeline/", "telemetry", "telemetry/status", "telemetry/live", "web/"}},
	{"internal/", []string{""}},
	{"cmd/", []string{""}},
	{"bench/", []string{""}},
	{"e2e", []string{""}},
	{"examples", []string{""}},
}

// foundations may be imported by every package. Their own imports must be listed in mayImport.
var foundations = []string{"internal/runtime/accounting", "internal/base/atomicfile", "internal/base/backoff", "internal/base/cache", "internal/base/atomictime", "internal/runtime/decodesize", "internal/clients/httpauth", "internal/runtime/memory", "internal/telemetry/otlpjson", "local/text", "internal/clients/probe", "internal/base/protofield", "internal/runtime/supervise", "internal/telemetry/volume"}

// pure lists the packages without side effects, and the imports that are forbidden in each.
var pure = map[string][]string{
	"fleet/owner":                 {"net", "net/http", "os", "log/slog", "context", "sync"},
	"fleet/balance":               {"net", "net/http", "os", "log/slog", "context", "sync"},
	"fleet/handover":              {"net", "net/http", "os", "log/slog", "context", "sync"},
	"deliver/turn":                {"net", "net/http", "os", "log/slog", "context", "sync"},
	"internal/runtime/decodesize": {"net", "net/http", "os", "log/slog", "context", "sync"},
	"internal/deliver/order":      {"net", "net/http", "os", "log/slog", "context", "sync"},
	"internal/fleet/ownership":    {"net", "net/http", "os", "log/slog", "context", "sync"},
	"fleet/simulate":              {"net", "net/http", "os", "log/slog", "context", "sync"},
	"metrics/exposition":          {"net", "net/http", "os", "log/slog", "context"},
	"metrics/scrape/inflate":      {"net", "net/http", "os", "log/slog", "context", "sync"},
	"profiles/scrape/wire":        {"net", "net/http", "os", "log/slog", "context", "sync"},
}

// testsOnly packages are imported by tests, by the demo and by the bench.
var testsOnly = []string{"internal/components/componenttest", "internal/dev/arch", "internal/dev/ci", "internal/testkit/fuzztest", "internal/testkit/configgen", "internal/testkit/long", "internal/logs/kafka/kafkatest", "internal/logs/logbatch/logbatchtest", "internal/runtime/memory/memorytest", "internal/testkit/sim", "internal/testkit/script", "internal/testkit/testbed", "internal/testkit/testcert", "internal/testkit/testport", "internal/testkit/memnet", "internal/testkit/kubetest", "internal/testkit/kubefake", "internal/testkit/dockerfake", "internal/testkit/kubeletfake", "internal/testkit/profileserver", "internal/testkit/receivers"}

func TestImportsPointDown(t *testing.T) {
	for _, f := range parseSources(t) {
		for _, imp := range f.file.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			for _, banned := range pure[f.pkg] {
				if path == banned && !f.test {
					t.Errorf("%s imports %s: %s is pure; pass the value in instead", f.name, path, f.pkg)
				}
			}
			to, inModule := strings.CutPrefix(path, module)
			if !inModule || to == f.pkg {
				continue
			}
			if strings.HasPrefix(to, "cmd/") && !strings.HasPrefix(f.pkg, "cmd/") {
				t.Errorf("%s imports %s: only commands may import packages below cmd/", f.name, to)
			}
			if f.test || isImportAllowed(f.pkg, to) {
				continue
			}
			t.Errorf("%s: %s may not import %s: see mayImport in internal/dev/arch, and move the code rather than the rule", f.name, f.pkg, to)
		}
	}
}

func TestProductionCodeImportsNoTestPackages(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || strings.HasPrefix(f.pkg, "internal/") || strings.HasPrefix(f.pkg, "bench") || strings.HasPrefix(f.pkg, "cmd/") || f.pkg == "e2e" {
			continue
		}
		for _, imp := range f.file.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			for _, p := range testsOnly {
				if strings.HasPrefix(path, module+p) {
					t.Errorf("%s imports %s, which is for tests, the demo and the bench", f.name, p)
				}
			}
		}
	}
}

// An entry for a deleted package would silently apply to a new package of that name.
func TestRulesNameExistingPackages(t *testing.T) {
	patterns := slices.Concat(testsOnly, slices.Collect(maps.Keys(pure)))
	for _, rule := range mayImport {
		patterns = append(append(patterns, rule.from), rule.to...)
	}
	files := parseSources(t)
	for _, pattern := range patterns {
		if pattern != "" && !slices.ContainsFunc(files, func(f sourceFile) bool { return matchesPackage(pattern, f.pkg) }) {
			t.Errorf("no package matches %q: remove the entry from internal/dev/arch", pattern)
		}
	}
}

// longFunctions lists the functions that may exceed 80 lines, with the reason.
var longFunctions = map[string]string{}

// longFiles lists the files that may exceed 600 lines, with the reason.
var longFiles = map[string]string{}

func TestFunctionsAndFilesStaySmall(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || f.generated {
			continue
		}
		if n := f.fset.Position(f.file.End()).Line; n > 600 && longFiles[f.name] == "" {
			t.Errorf("%s has %d lines; at most 600: split it by responsibility", f.name, n)
		}
		for _, d := range f.file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			from, to := f.fset.Position(fn.Pos()), f.fset.Position(fn.End())
			if n := to.Line - from.Line + 1; n > 80 && longFunctions[f.pkg+"."+fn.Name.Name] == "" {
				t.Errorf("%s: %s has %d lines; at most 80", from, fn.Name.Name, n)
			}
		}
	}
}

// vagueWords must not appear in type names, because they do not describe a purpose.
var vagueWords = []string{"Manager", "Service", "Helper", "Util", "Impl", "Wrapper", "Globals"}

func TestTypeAndFileNamesAreSpecific(t *testing.T) {
	for _, f := range parseSources(t) {
		ast.Inspect(f.file, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			for _, w := range vagueWords {
				if strings.Contains(spec.Name.Name, w) {
					t.Errorf("%s: type %s: %q is too vague; name the type after its content", f.fset.Position(spec.Pos()), spec.Name.Name, w)
				}
			}
			return true
		})
		base := strings.TrimSuffix(filepath.Base(f.name), ".go")
		if base == "types" || base == "utils" || base == "helpers" || base == "util" {
			t.Errorf("%s: name the file after its single responsibility", f.name)
		}
	}
}

func TestExportedNamesAreDocumented(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || f.generated {
			continue
		}
		for _, d := range f.file.Decls {
			for _, name := range listUndocumented(d) {
				t.Errorf("%s: exported %s has no doc comment", f.fset.Position(d.Pos()), name)
			}
		}
	}
}

// listUndocumented lists the exported names of d that have no comment of their own
// or of their group.
func listUndocumented(d ast.Decl) []string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && hasExportedReceiver(d) && !wellKnown[d.Name.Name] {
			return []string{d.Name.Name}
		}
	case *ast.GenDecl:
		if d.Doc != nil {
			return nil
		}
		var names []string
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Name.Name)
				}
			case *ast.ValueSpec:
				if s.Names[0].IsExported() && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Names[0].Name)
				}
			}
		}
		return names
	}
	return nil
}

// wellKnown methods implement an interface whose comment is their contract.
var wellKnown = map[string]bool{
	"String": true, "Error": true, "Len": true, "Less": true, "Swap": true, "Push": true, "Pop": true,
	"ServeHTTP": true, "RoundTrip": true, "Read": true, "Write": true, "Close": true, "Unwrap": true, "Is": true,
	"Describe": true, "Collect": true, "Run": true, "Update": true, "Health": true, "DebugInfo": true, "Handler": true,
	"SetToDefault": true, "Validate": true, "AlloyCapsule": true, "ConvertFrom": true, "ConvertInto": true,
	"MarshalText": true, "UnmarshalText": true, "Resolve": true, "Epoch": true, "Append": true, "Flush": true, "Release": true,
	"Enabled": true, "Handle": true, "WithAttrs": true, "WithGroup": true, "Accept": true, "Addr": true,
}

func hasExportedReceiver(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	typ := d.Recv.List[0].Type
	if star, ok := typ.(*ast.StarExpr); ok {
		typ = star.X
	}
	if index, ok := typ.(*ast.IndexExpr); ok {
		typ = index.X
	}
	id, ok := typ.(*ast.Ident)
	return ok && id.IsExported()
}

func TestTestsNeverSleepInRealTime(t *testing.T) {
	for _, f := range parseSources(t) {
		if !f.test || f.pkg == "e2e" || importsPath(f.file, "testing/synctest") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || sel.Sel.Name != "Sleep" {
				return true
			}
			if id, ok := sel.X.(*ast.Ident); ok && id.Name == "time" {
				t.Errorf("%s: a test that sleeps: use testing/synctest, or wait for a condition", f.fset.Position(sel.Pos()))
			}
			return true
		})
	}
}

// make ci runs only the tests that -short has skipped, or that have called long.IsShort.
func TestShortenedTestsAreMarked(t *testing.T) {
	for _, f := range parseSources(t) {
		if !f.test || strings.HasPrefix(f.pkg, "e2e") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			if stmt, ok := n.(*ast.IfStmt); ok && isShortCall(stmt.Cond) && startsWithSkip(stmt.Body) {
				return false
			}
			if isShortCall(n) {
				t.Errorf("%s: call long.IsShort, unless the test is skipped", f.fset.Position(n.Pos()))
			}
			return true
		})
	}
}

func isShortCall(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == "testing.Short"
}

func startsWithSkip(block *ast.BlockStmt) bool {
	if len(block.List) == 0 {
		return false
	}
	stmt, ok := block.List[0].(*ast.ExprStmt)
	return ok && strings.HasPrefix(types.ExprString(stmt.X), "t.Skip(")
}

func TestRaceListHasAllConcurrentPackages(t *testing.T) {
	text, err := os.ReadFile("../../../.ci/race")
	if err != nil {
		t.Fatal(err)
	}
	isListed := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		pkg, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		isListed[pkg] = true
	}

	files := parseSources(t)
	hasTests := map[string]bool{}
	for _, f := range files {
		hasTests[f.pkg] = hasTests[f.pkg] || f.test
	}

	for _, f := range files {
		isExempt := f.test || !hasTests[f.pkg] || isSupportProgram(f.pkg)
		if !isExempt && !isListed[f.pkg] && sharesState(f.file) {
			t.Errorf("%s uses goroutines or locks: add %s to .ci/race", f.name, f.pkg)
		}
	}
}

// isSupportProgram reports whether a package is a program of the tests, the bench or the release.
func isSupportProgram(pkg string) bool {
	return slices.ContainsFunc([]string{"e2e", "bench", "packaging", "internal/dev/tools"}, func(dir string) bool {
		return strings.HasPrefix(pkg, dir)
	})
}

func sharesState(file *ast.File) bool {
	return importsPath(file, "sync") || importsPath(file, "sync/atomic") || importsPath(file, module+"internal/runtime/supervise")
}

func TestOnlyCommandsExit(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || strings.HasPrefix(f.pkg, "cmd/") || strings.HasPrefix(f.pkg, "bench") || strings.Contains(f.pkg, "/cmd/") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if id, isIdent := selIdent(sel, ok); isIdent && id == "os" && sel.Sel.Name == "Exit" {
				t.Errorf("%s: only a command may end the process; return an error", f.fset.Position(sel.Pos()))
			}
			return true
		})
	}
}

func selIdent(sel *ast.SelectorExpr, ok bool) (string, bool) {
	if !ok {
		return "", false
	}
	id, isIdent := sel.X.(*ast.Ident)
	if !isIdent {
		return "", false
	}
	return id.Name, true
}

func importsPath(f *ast.File, path string) bool {
	for _, imp := range f.Imports {
		if p, _ := strconv.Unquote(imp.Path.Value); p == path {
			return true
		}
	}
	return false
}

// isImportAllowed reports whether package from may import package to.
func isImportAllowed(from, to string) bool {
	if slices.Contains(foundations, to) && !slices.Contains(foundations, from) {
		return true
	}
	for _, rule := range mayImport {
		if !matchesPackage(rule.from, from) {
			continue
		}
		for _, a := range rule.to {
			if a == "" || matchesPackage(a, to) {
				return true
			}
		}
		return false
	}
	return false
}

// matchesPackage reports whether pkg matches pattern, which is a package or a directory tree ending
// in "/".
func matchesPackage(pattern, pkg string) bool {
	if dir, ok := strings.CutSuffix(pattern, "/"); ok {
		return pkg == dir || strings.HasPrefix(pkg, pattern)
	}
	return pkg == pattern
}

// A sourceFile is one parsed Go file of the module.
type sourceFile struct {
	name      string // path from the root of the module
	pkg       string // its directory
	test      bool
	generated bool
	fset      *token.FileSet
	file      *ast.File
}

// parseSources parses every Go file of the module, without nested modules.
func parseSources(t *testing.T) []sourceFile {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	var list []sourceFile
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil && path != root {
				return filepath.SkipDir
			}
			if name := d.Name(); path != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "node_modules") {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, path)
		pkg := filepath.ToSlash(filepath.Dir(name))
		list = append(list, sourceFile{
			name:      filepath.ToSlash(name),
			pkg:       pkg,
			test:      strings.HasSuffix(path, "_test.go") || strings.HasSuffix(pkg, "test"),
			generated: ast.IsGenerated(file),
			fset:      fset,
			file:      file,
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}
