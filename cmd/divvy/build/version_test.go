package build

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"

	"github.com/divvy-collector/divvy/deliver"
)

// The version is the linker's, else that of the source. The commit and the date can also come from
// the build information, which go install and go build write.
func TestVersionComesFromTheBuild(t *testing.T) {
	f := func(linked Info, module, want string, settings ...debug.BuildSetting) {
		t.Helper()
		b := linked.fillFrom(&debug.BuildInfo{Main: debug.Module{Version: module}, Settings: settings})
		if got := b.Version + " " + b.Commit + " " + b.Date; got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(Info{}, sourceVersion, sourceVersion+" unknown unknown")
	f(Info{}, "v0.0.0-20261218184900-99abb2c7ddb0", sourceVersion+" 99abb2c7ddb0 2026-12-18T18:49:00Z")
	f(Info{}, "v1.2.4-0.20261218184900-99abb2c7ddb0+dirty", sourceVersion+" 99abb2c7ddb0abcd 2026-12-18T18:49:00Z",
		debug.BuildSetting{Key: "vcs.revision", Value: "99abb2c7ddb0abcd"})
	f(Info{Version: "v1.2.3", Commit: "99abb2c"}, "v0.0.0-20261218184900-99abb2c7ddb0", "v1.2.3 99abb2c 2026-12-18T18:49:00Z")
	f(Info{}, "(devel)", sourceVersion+" unknown unknown")
	f(Info{}, "", sourceVersion+" unknown unknown")
}

func TestChangelogAndChartHaveTheVersionOfTheSource(t *testing.T) {
	f := func(path, prefix string) {
		t.Helper()
		text, err := os.ReadFile("../../../" + path)
		if err != nil {
			t.Fatal(err)
		}

		got := regexp.MustCompile("(?m)^" + prefix + `\S+`).FindString(string(text))
		if want := prefix + strings.TrimPrefix(sourceVersion, "v"); got != want {
			t.Errorf("%s has %q; want %q, as in cmd/divvy/version.go", path, got, want)
		}
	}

	f("CHANGELOG.md", "## ")
	f("deploy/helm/divvy/Chart.yaml", "version: ")
	f("deploy/helm/divvy/Chart.yaml", "appVersion: ")
}

// Requests and configurations name the version that divvy --version shows.
func TestVersionIsTheSameEverywhere(t *testing.T) {
	PublishVersion()

	want := Current().Version
	if got := deliver.UserAgent(); got != "divvy/"+strings.TrimPrefix(want, "v") {
		t.Errorf("user agent %s; want version %s", got, want)
	}
	expr, err := parser.ParseExpression("constants.version")
	if err != nil {
		t.Fatal(err)
	}
	var got string
	if err := vm.New(expr).Evaluate(nil, &got); err != nil || got != want {
		t.Errorf("constants.version is %q, %v; want %s", got, err, want)
	}
}
