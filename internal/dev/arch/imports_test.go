package arch

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A subject X consists of the packages in X/ and internal/X/, and in its other folders. They may
// import each other, and the packages of the subjects in mayImport. Test files are exempt.
type subject struct {
	name      string
	folders   string
	mayImport string
}

const (
	shared  = "base runtime telemetry clients "
	engines = "deliver fleet discovery metrics logs profiles otel exporters rules "
	product = shared + engines + "pipeline components convert remotecfg web try editor "
)

// A subject imports only earlier ones, so there is no cycle.
var subjects = []subject{
	// The two packages of fleet are pure, and released types of telemetry/status contain theirs.
	{"base", "cell local plainhttp vfs fleet/owner fleet/report/selector", ""},
	{"runtime", "panics", "base"},
	{"telemetry", "", "base runtime"},
	{"clients", "", "base runtime telemetry"},

	{"deliver", "queue", shared},
	{"fleet", "", shared},
	{"discovery", "kube internal/kube", shared + "fleet"},
	{"exporters", "", shared},
	{"metrics", "", shared + "deliver fleet"},
	{"profiles", "", shared + "deliver fleet"},
	{"logs", "", shared + "deliver fleet discovery"},
	{"otel", "", shared + "deliver discovery logs"},
	{"rules", "", shared + "discovery"},

	{"pipeline", "", shared + "fleet"},
	{"components", "", shared + engines + "pipeline"},
	{"convert", "", shared + "pipeline"},
	{"remotecfg", "", shared},
	{"web", "docs", shared + "fleet pipeline"},
	{"try", "", shared + engines + "pipeline components web"},
	{"editor", "", shared + "pipeline web"},

	{"testkit", "internal/dev", product},
	{"cmd", ". bench deploy e2e editors examples", product + "testkit"},
}

// pure lists the packages without side effects. They must not import the impure ones.
var (
	pure = []string{
		"fleet/balance", "fleet/handover", "fleet/owner", "fleet/simulate",
		"internal/deliver/order", "internal/fleet/ownership", "internal/runtime/decodesize", "internal/web/manual",
		"internal/editor/help", "internal/editor/outline", "internal/web/refpage",
		"internal/metrics/aggregate/cluster", "internal/metrics/aggregate/shard", "internal/metrics/aggregate/wire",
		"metrics/exposition", "metrics/scrape/inflate", "profiles/scrape/wire",
	}
	impure = []string{"context", "log/slog", "net", "net/http", "os", "sync"}
)

// findSubject returns the subject with the longest folder that contains pkg.
func findSubject(pkg string) (found subject, ok bool) {
	longest := 0
	for _, s := range subjects {
		for _, folder := range append(strings.Fields(s.folders), s.name, "internal/"+s.name) {
			if len(folder) > longest && matchesPackage(folder+"/", pkg) {
				found = s
				longest = len(folder)
			}
		}
	}
	return found, longest > 0
}

func listImports(f sourceFile) (paths []string) {
	for _, spec := range f.file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value)
		paths = append(paths, path)
	}
	return paths
}

func TestImportsPointDown(t *testing.T) {
	for _, f := range parseSources(t) {
		from, ok := findSubject(f.pkg)
		if !ok {
			t.Errorf("%s belongs to no subject: move it to internal/SUBJECT/", f.name)
			continue
		}

		for _, path := range listImports(f) {
			pkg, inModule := strings.CutPrefix(path, module)
			if !inModule {
				continue
			}
			if strings.HasPrefix(pkg, "cmd/") && !strings.HasPrefix(strings.TrimPrefix(f.pkg, "internal/"), "cmd/") {
				t.Errorf("%s imports %s: only commands may import packages below cmd/", f.name, pkg)
			}

			to, _ := findSubject(pkg)
			isAllowed := to == from || slices.Contains(strings.Fields(from.mayImport), to.name)
			if !isAllowed && !f.test {
				t.Errorf("%s imports %s, but %s may not import %s: move the code rather than the rule", f.name, pkg, from.name, to.name)
			}
		}
	}
}

func TestSubjectsImportOnlyEarlierOnes(t *testing.T) {
	var earlier []string
	for _, s := range subjects {
		for name := range strings.FieldsSeq(s.mayImport) {
			if !slices.Contains(earlier, name) {
				t.Errorf("%s may import %s, which is not an earlier subject", s.name, name)
			}
		}
		earlier = append(earlier, s.name)
	}
}

func TestPurePackagesHaveNoSideEffects(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || !slices.Contains(pure, f.pkg) {
			continue
		}

		for _, path := range listImports(f) {
			if slices.Contains(impure, path) {
				t.Errorf("%s imports %s: %s is pure; pass the value in instead", f.name, path, f.pkg)
			}
		}
	}
}

// The name of such a package ends in "test", as in net/http/httptest.
func TestProductionCodeImportsNoTestPackages(t *testing.T) {
	for _, f := range parseSources(t) {
		s, _ := findSubject(f.pkg)
		if f.test || s.name == "testkit" || s.name == "cmd" {
			continue
		}

		for _, path := range listImports(f) {
			if strings.HasPrefix(path, module) && strings.HasSuffix(path, "test") {
				t.Errorf("%s imports %s, which is for tests", f.name, path)
			}
		}
	}
}

// An entry for a deleted package would silently apply to a new package of that name.
func TestRulesNameExistingPackages(t *testing.T) {
	folders := slices.Clone(pure)
	for _, s := range subjects {
		folders = append(folders, strings.Fields(s.folders)...)
	}

	files := parseSources(t)
	for _, folder := range folders {
		if !slices.ContainsFunc(files, func(f sourceFile) bool { return matchesPackage(folder+"/", f.pkg) }) {
			t.Errorf("there is no package in %s: remove the entry from internal/dev/arch", folder)
		}
	}
}
