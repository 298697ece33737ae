package helm

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// One process of Helm renders all combinations, and one of divvy validates them as modules.
func TestEachCombinationOfPartsIsValid(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(chart)))
	template, err := os.ReadFile("testdata/combinations.yaml")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "templates/combinations.yaml"), template, 0o644))

	manifests := render(t, dir, bothURLs, "--set=traces.url=http://traces,metrics.monitors.detect=false",
		"--show-only=templates/combinations.yaml")

	modules := map[string]string{}
	distinct := map[string]bool{}
	for name, config := range findObject(t, manifests, "ConfigMap").Data {
		modules[name+".alloy"] = wrapInModule(name, config)
		distinct[config] = true
	}
	if want := 3 << 9; len(distinct) != want {
		t.Fatalf("%d distinct configurations, want %d", len(distinct), want)
	}
	check(t, validate(t, modules))

	invalid := wrapInModule("invalid", `prometheus.exporter.self "a" { unknown = 1 }`)
	if validate(t, map[string]string{"invalid.alloy": invalid}) == nil {
		t.Error("an error in a module is not found")
	}
}

func wrapInModule(name, config string) string {
	return fmt.Sprintf("declare %q {\n%s\n}\n%[1]s \"default\" { }\n", name, config)
}

func TestEachSetOfReceiversIsValid(t *testing.T) {
	for _, signals := range []string{"metrics", "logs", "traces", "metrics logs", "metrics traces", "logs traces"} {
		var args []string
		for signal := range strings.FieldsSeq(signals) {
			args = append(args, fmt.Sprintf("--set=%s.url=http://a,%[1]s.auth.existingSecret=a,%[1]s.auth.tokenKey=a", signal))
		}

		if err := validate(t, findObject(t, render(t, chart, args...), "ConfigMap").Data); err != nil {
			t.Errorf("%s: %v", signals, err)
		}
	}
}

func TestOptionsAreValidForEachController(t *testing.T) {
	f := func(kind, values string) {
		t.Helper()
		args := []string{"--values=testdata/options.yaml", "--set=controller.type=" + strings.ToLower(kind) + values}
		_, err := runHelm(t, append([]string{"lint", "--strict", chart}, args...)...)
		check(t, err)

		manifests := render(t, chart, args...)
		check(t, validate(t, findObject(t, manifests, "ConfigMap").Data))
		if findObject(t, manifests, kind).Spec.Replicas != nil {
			t.Errorf("the %s has a fixed number of replicas", kind)
		}
	}
	f("DaemonSet", "")
	f("StatefulSet", ",autoscaling.keda.enabled=true")
	f("Deployment", ",autoscaling.hpa.enabled=true")
}

func TestPodsNeedASecretByDefault(t *testing.T) {
	f := func(want bool, args ...string) {
		t.Helper()
		manifests := render(t, chart, append(args, bothURLs)...)
		for _, text := range []string{"--cluster.secret-file", "kind: Secret", `name: "divvy-cluster"`} {
			if strings.Contains(manifests, text) != want {
				t.Errorf("%v: the presence of %s is not %t", args, text, want)
			}
		}
	}
	f(true)
	f(false, "--set=cluster.useSecret=false,tls.enabled=true,tls.existingSecret=certificate")
}

func TestChangedURLDoesNotRestartPods(t *testing.T) {
	const workload = "--show-only=templates/workload.yaml"
	if render(t, chart, workload, bothURLs) != render(t, chart, workload, bothURLs, "--set=metrics.url=http://new") {
		t.Error("the workload has changed")
	}
}

func TestTextOfValuesStaysText(t *testing.T) {
	const text = "a\"\\`{{ fail 1 }}'\n---\nkind: Pod\r\t\u2028\u0085 }#"
	const url = `http://metrics/"+sys.env("A")+"\`
	const extra = "  /* " + "\n---\n{{ fail 1 }}\t */"
	values, err := json.Marshal(map[string]any{
		"metrics":        map[string]string{"url": url, "tenant": `"}\`},
		"externalLabels": map[string]string{"team": text},
		"extraArgs":      []string{text},
		"extraConfig":    extra,
	})
	check(t, err)
	path := filepath.Join(t.TempDir(), "values.yaml")
	check(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(values), "\u0085", `\u0085`)), 0o644))

	manifests := render(t, chart, "--values="+path)
	files := findObject(t, manifests, "ConfigMap").Data
	check(t, validate(t, files))

	for _, value := range []string{text, url, `"}\`} {
		if !strings.Contains(files["config.alloy"], strconv.Quote(value)) {
			t.Errorf("the configuration lacks %q", value)
		}
	}
	if got := files["extra.alloy"]; got != extra {
		t.Errorf("extraConfig is %q", got)
	}
	if args := findObject(t, manifests, "DaemonSet").Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, text) {
		t.Errorf("the arguments are %q", args)
	}
}

func TestInvalidValuesAreRejected(t *testing.T) {
	f := func(values, want string) {
		t.Helper()
		_, err := runHelm(t, "template", chart, bothURLs, "--set="+values)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
	f("metrics.kubelet.enable=false", "enable")
	f("cluster.useSecret=false", "set cluster.useSecret=true or tls.enabled=true")
	f("controller.type=job", "statefulset")
	f("metrics.url=prometheus:9090", "https?://")
	f("namespaces={../etc}", "namespaces")
	f("metrics.url=,logs.url=", "there is no receiver")
	f("controller.type=deployment,logs.pods.source=files", "logs.pods.source=api")
	f("autoscaling.keda.enabled=true", "cannot be autoscaled")
	f("tls.enabled=true", "tls.existingSecret")
	f("largeCluster.enabled=true,http.existingSecret=a,http.restrictClients=false", "http.restrictClients=true")
	f("logs.auth.tokenKey=a", "logs.auth.existingSecret")
}
