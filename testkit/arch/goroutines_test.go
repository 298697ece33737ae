package arch

import (
	"go/ast"
	"slices"
	"testing"
)

// outsideComponents lists the packages whose goroutines belong to the process, or to tools.
var outsideComponents = []string{
	"base/supervise", "base/vfs", "cluster/lookup/", "cluster/member/", "cluster/quarantine", "cluster/standaside",
	"fleet/", "pipeline", "pipeline/remotecfg", "web/", "editors/lsp", "cmd/",
	"bench/", "deploy/", "e2e/", "testkit/ci/", "testkit/kubefake/", "testkit/testbed/",
}

// plainWaitGroups lists the files that may have a sync.WaitGroup, with the reason.
var plainWaitGroups = map[string]string{
	"components/exporter/exportercore/exporter.go": "it counts requests, and starts no goroutine",
	"otel/switch.go":                  "it counts calls, and starts no goroutine",
	"cluster/schedule/alarm_linux.go": "its goroutine only passes on the signal of a timer",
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
