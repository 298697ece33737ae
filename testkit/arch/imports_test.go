package arch

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A folder is a top folder of the module. Its packages may import each other, and those of the
// folders in mayImport. Test files are exempt.
type folder struct {
	name      string
	mayImport string
}

const (
	shared  = "base cluster telemetry "
	engines = "deliver discovery kube exporters metrics profiles logs otel "
	product = shared + engines + "pipeline components fleet try web editors "
)

// A folder imports only earlier ones, so there is no cycle.
var folders = []folder{
	{"docs", ""},
	{"deploy", ""},
	{"base", ""},
	{"cluster", "base"},
	{"telemetry", "base cluster"},
	{"deliver", shared},
	{"discovery", shared},
	{"kube", shared + "discovery"},

	{"exporters", shared + "kube"},
	{"metrics", shared + "deliver"},
	{"profiles", shared + "deliver"},
	{"logs", shared + "deliver kube"},
	{"otel", shared + "deliver kube logs"},

	{"pipeline", shared + "deliver"},
	{"components", shared + engines + "pipeline"},
	{"fleet", shared},
	{"try", shared + engines + "pipeline components fleet"},
	{"web", shared + "docs pipeline fleet try"},
	{"editors", shared + "docs pipeline web"},

	{"testkit", product},
	{"cmd", product + "docs deploy testkit"},
	{".", "pipeline cmd"},
	{"bench", product + "testkit"},
	{"e2e", product + "testkit"},
	{"examples", ""},
}

// pure lists the packages without side effects. They must not import the impure ones.
var (
	pure = []string{
		"cluster/balance", "cluster/handover", "cluster/owner", "fleet/simulate",
		"deliver/order", "cluster/ownership", "base/decodesize", "web/manual",
		"editors/help", "editors/outline",
		"metrics/aggregate/sharding", "metrics/aggregate/shard", "metrics/aggregate/wire",
		"metrics/exposition", "profiles/scrape/pprofdelta",
	}
	impure = []string{"context", "log/slog", "net", "net/http", "os", "sync"}
)

// findFolder returns the top folder of pkg.
func findFolder(pkg string) (folder, bool) {
	name, _, _ := strings.Cut(pkg, "/")
	at := slices.IndexFunc(folders, func(f folder) bool { return f.name == name })
	if at < 0 {
		return folder{}, false
	}
	return folders[at], true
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
		from, ok := findFolder(f.pkg)
		if !ok {
			t.Errorf("%s is in an unknown top folder: move it to the folder of its subject", f.name)
			continue
		}

		for _, path := range listImports(f) {
			pkg, inModule := strings.CutPrefix(path, module)
			if !inModule {
				continue
			}

			to, _ := findFolder(pkg)
			isAllowed := to == from || slices.Contains(strings.Fields(from.mayImport), to.name)
			if !isAllowed && !f.test {
				t.Errorf("%s imports %s, but %s may not import %s: move the code rather than the rule", f.name, pkg, from.name, to.name)
			}
		}
	}
}

func TestFoldersImportOnlyEarlierOnes(t *testing.T) {
	var earlier []string
	for _, s := range folders {
		for name := range strings.FieldsSeq(s.mayImport) {
			if !slices.Contains(earlier, name) {
				t.Errorf("%s may import %s, which is not an earlier folder", s.name, name)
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
		s, _ := findFolder(f.pkg)
		if f.test || slices.Contains([]string{"testkit", "bench", "e2e"}, s.name) {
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
	names := slices.Concat(pure, outsideComponents)
	for _, f := range folders {
		names = append(names, f.name)
	}

	files := parseSources(t)
	for _, name := range names {
		tree := strings.TrimSuffix(name, "/") + "/"
		if !slices.ContainsFunc(files, func(f sourceFile) bool { return matchesPackage(tree, f.pkg) }) {
			t.Errorf("there is no package in %s: remove the entry from testkit/arch", name)
		}
	}
}

// A subject has one folder. Only docs/builds.md says which names are stable.
func TestProductHasNoInternalFolders(t *testing.T) {
	for _, f := range parseSources(t) {
		if slices.Contains(strings.Split(f.pkg, "/"), "internal") && !isSupportProgram(f.pkg) {
			t.Errorf("%s is in a folder named internal: move it beside the other packages of its subject", f.name)
		}
	}
}
