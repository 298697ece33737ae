package discovery

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/dns"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
)

func formatTargets(list []args.Target) []string {
	out := []string{}
	for _, t := range list {
		out = append(out, t.Target.String())
	}
	return out
}

// areTargets returns a predicate that matches exactly these targets.
func areTargets(want ...string) func(adapter.TargetsExport) bool {
	return func(x adapter.TargetsExport) bool { return cmp.Equal(formatTargets(x.Targets), want) }
}

func TestDiscoveryFileExportsTargets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.yml")
	if err := os.WriteFile(path, []byte("- targets: [b:1, a:1]\n  labels: {env: prod}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	meta := fmt.Sprintf("%q", path)
	r := componenttest.Start(t, NewFinder(fileSDArguments.buildConfig), `files = ["`+path+`"]`, nil)
	componenttest.AwaitExport(r, areTargets(
		`{__address__="b:1", __meta_filepath=`+meta+`, env="prod"}`,
		`{__address__="a:1", __meta_filepath=`+meta+`, env="prod"}`,
	))
}

func TestDiscoveryHTTPAuthenticates(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if user, password, _ := req.BasicAuth(); user != "u" || password != string(componenttest.Secret) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `[{"targets": ["a:1"]}]`)
	}))
	defer srv.Close()
	r := componenttest.Start(t, NewFinder(httpSDArguments.buildConfig), `
		url = "`+srv.URL+`"
		basic_auth {
			username = "u"
			password = secret
		}`, map[string]any{"secret": componenttest.Secret})
	componenttest.AwaitExport(r, areTargets(fmt.Sprintf(`{__address__="a:1", __meta_url=%q}`, srv.URL)))
	if err := r.Update(`url = "http://127.0.0.1:1"` + "\n" + `tls_config { ca_file = "/does/not/exist" }`); err == nil {
		t.Error("a CA that does not exist is accepted")
	}
}

func TestDiscoveryDNSPassesArguments(t *testing.T) {
	var a dnsSDArguments
	if err := componenttest.Evaluate(t, "names = [\"a\", \"b\"]\ntype = \"aaaa\"\nport = 90\nrefresh_interval = \"1m\"", &a, nil); err != nil {
		t.Fatal(err)
	}
	want := &dns.SDConfig{Names: []string{"a", "b"}, Type: "aaaa", Port: 90, RefreshInterval: model.Duration(time.Minute)}
	if diff := cmp.Diff(want, a.buildConfig().(*dnsConfig).SDConfig); diff != "" {
		t.Error(diff)
	}
}

func TestDiscoveryRelabelExportsKeptTargets(t *testing.T) {
	r := componenttest.Start(t, newDiscoveryRelabel, `
		targets = [
			{"__address__" = "a:1", "__meta_role" = "web"},
			{"__address__" = "b:1", "__meta_role" = "db"},
			{"__address__" = "c:1", "__meta_role" = "web"},
		]
		rule {
			source_labels = ["__meta_role"]
			regex         = "web"
			action        = "keep"
		}
		rule {
			source_labels = ["__meta_role"]
			target_label  = "role"
		}`, nil)
	x := componenttest.AwaitExport(r, func(targetRulesExport) bool { return true })
	want := []string{
		`{__address__="a:1", __meta_role="web", role="web"}`,
		`{__address__="c:1", __meta_role="web", role="web"}`,
	}
	if diff := cmp.Diff(want, formatTargets(x.Output)); diff != "" {
		t.Error(diff)
	}
	if len(x.Rules) != 2 || x.Rules[1].TargetLabel != "role" {
		t.Errorf("rules %+v", x.Rules)
	}
	if err := r.Update(`targets = []`); err != nil {
		t.Fatal(err)
	}
	if x := componenttest.AwaitExport(r, func(targetRulesExport) bool { return true }); x.Output == nil || len(x.Output) != 0 {
		t.Errorf("no targets give %v", x.Output)
	}
}

// A secret cannot be assigned to a plain string argument.
func TestSecretsStaySecret(t *testing.T) {
	var a fileSDArguments
	err := componenttest.Evaluate(t, `files = [secret]`, &a, map[string]any{"secret": componenttest.Secret})
	if err == nil || strings.Contains(err.Error(), string(componenttest.Secret)) {
		t.Errorf("a secret as a file name gives %v", err)
	}
}

func TestRefreshIntervalIsFoundInTheArguments(t *testing.T) {
	type squashedArguments struct {
		Common httpSDArguments `alloy:",squash"`
	}
	f := func(arguments any, want time.Duration) {
		t.Helper()
		if got := findRefreshInterval(reflect.ValueOf(arguments)); got != want {
			t.Errorf("%T: got %s, want %s", arguments, got, want)
		}
	}
	f(httpSDArguments{RefreshInterval: 2 * time.Minute}, 2*time.Minute)
	f(squashedArguments{httpSDArguments{RefreshInterval: 5 * time.Minute}}, 5*time.Minute)
	f(fileSDArguments{RefreshInterval: 5 * time.Minute}, 0)
}
