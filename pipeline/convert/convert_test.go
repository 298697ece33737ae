package convert_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/prometheus/prometheus/config"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
	"github.com/divvy-collector/divvy/testkit/script"
)

// The results are valid and match the golden files. divvy rejects a Prometheus configuration
// exactly if Prometheus does.
func TestConvertedFiles(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		return func(c script.Command) string {
			from := map[string]func(convert.Source, []component.Kind) (convert.Result, error){
				"prometheus": convert.Prometheus, "promtail": convert.Promtail, "otelcol": convert.Collector,
			}
			r, err := from[c.Words[0]](convert.Source{Text: []byte(c.Input)}, components.All())
			var syntaxErrors diag.Diagnostics
			if err != nil && !errors.As(err, &syntaxErrors) {
				return "error: " + err.Error() + "\n"
			}
			errs := append(syntaxErrors, r.ArgumentErrors...)
			if c.Words[0] == "prometheus" {
				if _, err := config.Load(c.Input, slog.New(slog.DiscardHandler)); (err != nil) != (len(errs) > 0) {
					t.Errorf("Prometheus reports %v, but divvy reports %v, for\n%s", err, errs, c.Input)
				}
			}
			if len(errs) > 0 {
				return formatErrors(errs)
			}
			cfg := pipeline.Config{Kinds: components.All(), Level: component.Experimental}
			cfg.Blocks = []pipeline.Block{pipeline.BlockOf("logging", func(loggingArguments) error { return nil })}
			if _, err := pipeline.Check(cfg, map[string][]byte{"x.alloy": r.Text}); err != nil {
				errors.As(err, &errs)
				return "later:\n" + formatErrors(r.Locate(errs))
			}
			var text strings.Builder
			for _, n := range r.Notes {
				text.WriteString("// " + n.String() + "\n")
			}
			lines := strings.Split(strings.TrimRight(string(r.Text), "\n"), "\n")
			for i, line := range lines {
				if line == "" {
					lines[i] = "." // a blank line would end the output
				}
			}
			return text.String() + strings.Join(lines, "\n") + "\n"
		}
	})
}

// formatErrors returns one line for each error, with its position.
func formatErrors(ds diag.Diagnostics) string {
	var text strings.Builder
	for _, d := range ds {
		fmt.Fprintf(&text, "%d:%d-%d: %s\n", d.StartPos.Line, d.StartPos.Column, d.EndPos.Column, d.Message)
	}
	return text.String()
}

// Discovery configurations are converted with all settings that both Prometheus and divvy support.
func TestDiscoveryIsConverted(t *testing.T) {
	f := func(config, want string) {
		t.Helper()
		r, err := convert.Prometheus(convert.Source{Text: []byte("remote_write: [{url: http://r/}]\nscrape_configs:\n- job_name: x\n  " + config)}, components.All())
		if err != nil || len(r.Notes)+len(r.ArgumentErrors) > 0 || !strings.Contains(string(r.Text), want) {
			t.Errorf("%s: %v %v %v\n%s", config, err, r.Notes, r.ArgumentErrors, r.Text)
		}
	}
	f(`kubernetes_sd_configs: [{role: pod, namespaces: {names: [a]}, selectors: [{role: pod, label: x=y}]}]`, "selectors {")
	f(`consul_sd_configs: [{server: "c:8500", services: [web], basic_auth: {username: u, password: p}}]`, `discovery.consul "x"`)
	f(`docker_sd_configs: [{host: "unix:///var/run/docker.sock", filters: [{name: label, values: [a]}]}]`, "filter {")
	f(`azure_sd_configs: [{subscription_id: s, tenant_id: t, client_id: c, client_secret: x}]`, "oauth {")
	f(`azure_sd_configs: [{subscription_id: s, authentication_method: ManagedIdentity, client_id: c}]`, "managed_identity {")
	f(`dns_sd_configs: [{names: [a], type: A, port: 80, refresh_interval: 1d}]`, `"24h"`)
	f(`http_sd_configs: [{url: "http://h/", http_headers: {X-Key: {secrets: [s], values: [v]}}}]`, `"X-Key" = ["v", "s"]`)
}

// Prometheus paths are resolved against the directory of the file. Promtail paths, and paths in an
// unnamed source, are unchanged.
func TestPathsAreRelativeToConfigFile(t *testing.T) {
	const job = "scrape_configs: [{job_name: x, file_sd_configs: [{files: ['sd/*.json', /abs.json]}]"
	text := job + ", basic_auth: {username: u, password_file: p}, tls_config: {ca_file: ../ca}, static_configs: [{targets: [x], labels: {log_file: a/b}}]}]"
	f := func(name, dir string, want ...string) {
		t.Helper()
		r, err := convert.Prometheus(convert.Source{Text: []byte(text), Name: name, Dir: dir}, components.All())
		for _, part := range append(want, `"log_file" = "a/b"`) {
			if err != nil || !strings.Contains(string(r.Text), part) {
				t.Errorf("%s in %s: %v, and no %s in\n%s", name, dir, err, part, r.Text)
			}
		}
	}
	f("sub/p.yml", "/home", `["/home/sub/sd/*.json", "/abs.json"]`, `"/home/sub/p"`, `"/home/ca"`)
	f("/etc/p.yml", "/home", `["/etc/sd/*.json", "/abs.json"]`, `"/etc/p"`, `"/ca"`)
	f("-", "/home", `["sd/*.json", "/abs.json"]`, `"p"`, `"../ca"`)

	r, err := convert.Promtail(convert.Source{Text: []byte(job + "}]"), Name: "sub/p.yml", Dir: "/home"}, components.All())
	if want := `["sd/*.json", "/abs.json"]`; err != nil || !strings.Contains(string(r.Text), want) {
		t.Errorf("Promtail: %v, and no %s in\n%s", err, want, r.Text)
	}
}

// Every unsupported setting gets a note with a line number.
func TestOmittedSettingsHaveNotes(t *testing.T) {
	r, err := convert.Prometheus(convert.Source{Text: []byte("rule_files: [a]\nfoo: 1\nglobal: {evaluation_interval: 1m}\nscrape_configs: [{job_name: x, vultr_sd_configs: [{region: eu}], bar: 2}]\n")}, components.All())
	got := map[int]bool{}
	for _, n := range r.Notes {
		got[n.Line] = true
	}
	if lines := slices.Sorted(maps.Keys(got)); err != nil || !slices.Equal(lines, []int{1, 2, 3, 4}) || len(r.Notes) != 6 {
		t.Errorf("%v %v", err, r.Notes)
	}
}

// Omit removes a whole rule or block, or one setting of a job, and the remainder is valid.
func TestResultIsValidAfterOmittingErrors(t *testing.T) {
	f := func(from func(convert.Source, []component.Kind) (convert.Result, error), text string, omitted string, notes ...string) {
		t.Helper()
		source := convert.Source{Text: []byte(text)}
		for range 9 {
			r, err := from(source, components.All())
			if err != nil {
				t.Fatal(err)
			}
			errs := r.ArgumentErrors
			if errs == nil {
				_, err := pipeline.Check(pipeline.Config{Kinds: components.All(), Level: component.Experimental}, map[string][]byte{"": r.Text})
				errors.As(err, &errs)
				errs = r.Locate(errs)
			}
			if len(errs) > 0 {
				source.Omit(errs)
				continue
			}
			var got []string
			for _, n := range r.Notes {
				got = append(got, n.String())
			}
			if !slices.Equal(got, notes) || strings.Contains(string(r.Text), omitted) || !strings.Contains(string(r.Text), "stays") {
				t.Errorf("%s\nnotes: %q\n%s", text, got, r.Text)
			}
			return
		}
		t.Errorf("%s\nstill has errors", text)
	}
	const write = "remote_write: [{url: http://stays/}]\nscrape_configs:\n"
	f(convert.Prometheus, write+"- job_name: a\n  relabel_configs:\n  - {regex: stays, action: labeldrop}\n  - source_labels: [gone]\n    tagret_label: b", "gone",
		`line 7: unknown setting "tagret_label"; did you mean "target_label"?; left out: an item of relabel_configs`)
	f(convert.Prometheus, write+"- {job_name: a, scrape_timeout: 2m}", "2m",
		`line 3: scrape timeout greater than scrape interval for scrape config with job name "a"; left out: scrape_timeout`)
	f(convert.Prometheus, write+"- {job_name: a}\n- job_name: a\n  scrape_interval: 7s", "7s",
		`line 4: job_name "a" is already used in line 3; choose a unique name; left out: an item of scrape_configs`)
	f(convert.Prometheus, write+"- {job_name: a, tls_config: {ca_fiel: /gone}}\n- {job_name: b, relabel_configs: [{source_labels: gone, target_label: c}]}", "gone",
		`line 3: unknown setting "ca_fiel"; did you mean "ca_file"?; left out: tls_config`,
		`line 4: source_labels must be a list, not "gone"; left out: an item of relabel_configs`)
	const push = "clients: [{url: http://stays/}]\nscrape_configs:\n- job_name: a\n  static_configs: [{labels: {__path__: /a}}]\n"
	f(convert.Promtail, push+"  pipeline_stages: [{regex: {expresion: gone}}, {docker: {}}]\n", "stage.regex",
		`line 5: unknown setting "expresion"; did you mean "expression"?; left out: regex`)
	f(convert.Promtail, push+"  relabel_configs: [{action: dropp, regex: gone}]\n", "gone",
		`line 5: unknown action "dropp": use one of replace, keep, drop, keepequal, dropequal, hashmod, labelmap, labeldrop, labelkeep, lowercase, uppercase; left out: an item of relabel_configs`)
	f(convert.Promtail, push+"  pipeline_stages: [{match: {selector: '{stays=\"\"}', stages: [{regex: {expression: '(gone'}}, {docker: {}}]}}]\n", "gone",
		"line 5: expression: error parsing regexp: missing closing ): `(gone`; left out: regex")
	f(convert.Promtail, push+"  pipeline_stages: [{match: {selector: '{gone', stages: [{docker: {}}]}}]\n", "stage",
		`line 5: selector: "gone" is not a label: a name has letters, digits and underscores, and no digit at its beginning; left out: match`)
}

// Paths in an included file are relative to its own directory, and errors refer to that file.
func TestSectionOfTheWrongTypeIsAnError(t *testing.T) {
	f := func(from func(convert.Source, []component.Kind) (convert.Result, error), text, want string) {
		t.Helper()
		r, err := from(convert.Source{Text: []byte(text)}, components.All())
		if got := fmt.Sprint(err, []diag.Diagnostic(r.ArgumentErrors)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	f(convert.Promtail, "clients: [{url: 'http://a'}]\nscrape_configs: all\n", "scrape_configs must be a list")
	f(convert.Promtail, "clients: [{url: 'http://a'}]\npositions:\n  filename:\u00a0/a\n", "positions must be a mapping; it has a no-break space")
	f(convert.Promtail, "clients: [{url: “a”}]\n", "column 17 has a curly quote")
	f(convert.Promtail, "clients:\n\t- url: a\n", "has a tab")
}

func TestIncludedFilesAreConverted(t *testing.T) {
	f := func(included string) (convert.Result, error) {
		return convert.Prometheus(convert.Source{
			Text: []byte("remote_write: [{url: http://r/}]\nglobal: {scrape_interval: 7s}\nscrape_config_files: [jobs/*.yml]\nscrape_configs: [{job_name: a}]\n"),
			Name: "sub/p.yml", Dir: "/home",
			Files: func(pattern string) []convert.File {
				if pattern != "sub/jobs/*.yml" {
					t.Errorf("unexpected pattern %s", pattern)
				}
				return []convert.File{{Name: "sub/jobs/none.yml", Text: []byte("# none yet\n")}, {Name: "sub/jobs/b.yml", Text: []byte(included)}}
			},
		}, components.All())
	}
	r, err := f("scrape_configs:\n- job_name: b\n  bearer_token_file: token\n  vultr_sd_configs: [{region: eu}]\n")
	if text := string(r.Text); err != nil || r.ArgumentErrors != nil || strings.Count(text, `"7s"`) != 4 || !strings.Contains(text, `"/home/sub/jobs/token"`) {
		t.Errorf("%v %v\n%s", err, r.ArgumentErrors, text)
	}
	if want := "line 3: sub/jobs/b.yml, line 4: vultr_sd_configs is left out: divvy has no discovery.vultr"; fmt.Sprint(r.Notes) != "["+want+"]" {
		t.Errorf("notes: %v; want %s", r.Notes, want)
	}
	expectError := func(included, want string) {
		t.Helper()
		r, err := f(included)
		errors.As(err, &r.ArgumentErrors)
		if got := r.ArgumentErrors.Error(); got != want {
			t.Errorf("%s\n%s; want %s", included, got, want)
		}
	}
	expectError("scrape_configs:\n- job_name: a\n", `sub/jobs/b.yml:2:13: job_name "a" is already used in sub/p.yml, line 4; choose a unique name`)
	expectError("global: {}\n", `sub/jobs/b.yml:1:1: unknown setting "global": a file that scrape_config_files names has only scrape_configs`)
	expectError("scrape_configs:\n  a: b: c\n", `sub/jobs/b.yml:2:3: mapping values are not allowed in this context`)
}

// The result parses for any input.
func FuzzPromtail(f *testing.F) {
	f.Add("client: {url: u, batchsize: x}\nscrape_configs: [{job_name: \"a b\", static_configs: [{labels: {a: \"${B:-c}\"}}], pipeline_stages: [{labels: {a: }}, {drop: {source: [a]}}]}]")
	f.Add("clients: []\nscrape_configs: [{journal: {max_age: 1d}, syslog: {}, loki_push_api: {server: {http_listen_port: q}}, docker_sd_configs: [{}]}]")
	kinds := components.All()
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := convert.Promtail(convert.Source{Text: []byte(text)}, kinds); err != nil && strings.Contains(err.Error(), "BUG") {
			t.Error(err)
		}
	})
}

// The result parses for any input.
func FuzzPrometheus(f *testing.F) {
	f.Add("scrape_configs: [{job_name: \"a b\", static_configs: [{targets: [x], labels: {\"a\\nb\": \"${HOME}\"}}], relabel_configs: [{source_labels: [job]}]}]")
	f.Add("scrape_config_files: [a]\nscrape_configs: [&a {job_name: a, foo: [b, {}]}, {<<: *a, relabel_configs: [{source_labels: b}, {}]}]")
	f.Add("global: &g {external_labels: {a: \"$$x${Y}z\"}}\nremote_write: [{url: u, headers: {a: b}}]")
	kinds := components.All()
	f.Fuzz(func(t *testing.T, text string) {
		source := convert.Source{Text: []byte(text), Files: func(string) []convert.File { return []convert.File{{Name: "x", Text: []byte(text)}} }}
		for range 3 {
			r, err := convert.Prometheus(source, kinds)
			if err != nil && strings.Contains(err.Error(), "BUG") {
				t.Error(err)
			}
			source.Omit(r.ArgumentErrors)
		}
	})
}
