package arch

import (
	"go/ast"
	"slices"
	"testing"
)

// outsideComponents lists the packages whose goroutines belong to the process, or to tools.
var outsideComponents = []string{
	"bench/", "cmd/", "deploy/", "e2e/", "fleet/balance/", "fleet/lookup/", "fleet/member/", "fleet/report/", "internal/editor/lsp",
	"internal/cmd/", "internal/fleet/lookup/",
	"internal/fleet/aside", "internal/fleet/scale", "internal/dev/ci/", "internal/testkit/kubefake", "internal/testkit/kubeletfake", "internal/runtime/supervise", "internal/testkit/testbed/", "pipeline", "remotecfg", "web/",
}

// plainWaitGroups lists the files that may have a sync.WaitGroup, with the reason.
var plainWaitGroups = map[string]string{
	"internal/components/exporting/exporter.go": "it counts requests, and starts no goroutine",
	"internal/otel/connect/switch.go":           "it counts calls, and starts no goroutine",
	"fleet/schedule/alarm_linux.go":             "its goroutine only passes on the signal of a timer",
}

func TestComponentsStartOnlySupervisedGoroutines(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || slices.ContainsFunc(outsideComponents, func(pattern string) bool { return matchesPackage(pattern, f.pkg) }) {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			_, isGo := n.(*ast.GoStmt)
			selector, _ := n.(*ast.SelectorExpr)
			if isGo || (selector != nil && selector.Sel.Name == "WaitGroup" && plainWaitGroups[f.name] == "") {
				t.Errorf("%s: a panic in this goroutine would end the process: use supervise.Group or supervise.Parallel", f.fset.Position(n.Pos()))
			}
			return true
		})
	}
}
