package helm

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const productionValues = "--values=testdata/production.yaml"

func TestProductionValuesReachTheObjects(t *testing.T) {
	manifests := render(t, chart, productionValues)
	check(t, validate(t, findObject(t, manifests, "ConfigMap").Data))

	text, err := os.ReadFile(chart + "/Chart.yaml")
	check(t, err)
	var metadata struct{ AppVersion string }
	check(t, yaml.Unmarshal(text, &metadata))

	for _, want := range []string{
		"divvy:" + metadata.AppVersion + "@sha256:0123",
		"maxUnavailable: 10%",
		"team: platform",
		`serviceAccountName: "existing"`,
		"- kind: ServiceAccount\n    name: \"existing\"",
		`"containerPort":1514`,
		"name: '{{ text }}'",
		"internalTrafficPolicy: Local",
		"mountPath: /etc/divvy-secrets/metrics-aws",
		"path: keys/tls.key",
		fmt.Sprint("max_bytes = ", (4<<30)/7),
	} {
		if !strings.Contains(manifests, want) {
			t.Errorf("the manifests lack %q", want)
		}
	}

	for _, o := range parseObjects(t, render(t, chart, productionValues, "--set=rbac.create=false,validation.enabled=false")) {
		if strings.Contains(o.Kind, "Role") || o.Kind == "Job" || o.Metadata.Name == "existing" {
			t.Errorf("there is a %s %s", o.Kind, o.Metadata.Name)
		}
	}
}

func TestRenderingIsRepeatable(t *testing.T) {
	first := render(t, chart, productionValues)
	if render(t, chart, productionValues) != first {
		t.Error("the manifests differ")
	}
}

func TestAutoscaledWorkloadHasTheInitialReplicas(t *testing.T) {
	manifests := render(t, chart, bothURLs, "--set=controller.type=deployment,autoscaling.hpa.enabled=true,autoscaling.initialReplicas=5")
	if got := findObject(t, manifests, "Deployment").Spec.Replicas; got == nil || *got != 5 {
		t.Error("the Deployment does not have 5 replicas")
	}
}

func TestHookAndHashCoverTheConfigurationOfThePods(t *testing.T) {
	manifests := render(t, chart, productionValues, "--set=extraConfig=// more")
	files := map[string]map[string]string{}
	for _, o := range parseObjects(t, manifests) {
		if o.Kind == "ConfigMap" {
			files[o.Metadata.Name] = o.Data
		}
	}
	if !maps.Equal(files["divvy"], files["divvy-check"]) {
		t.Error("the hook validates other files")
	}

	hash := sha256.Sum256([]byte(files["divvy"]["config.alloy"] + "// more"))
	if !strings.Contains(manifests, fmt.Sprintf(`divvy/config-hash: "%x"`, hash)) {
		t.Errorf("the hash is not %x", hash)
	}

	args := findObject(t, manifests, "Job").Spec.Template.Spec.Containers[0].Args
	if !slices.Equal(args, []string{"validate", "--stability.level=experimental", "/etc/divvy"}) {
		t.Errorf("the hook has the arguments %q", args)
	}
}

// After helm upgrade --reuse-values, the values that 0.4.0 did not have are missing.
func TestMissingValuesActAsTheirDefaults(t *testing.T) {
	const added = `excludeNamespaces extraPorts extraObjects commonLabels validation image.digest otlp.hostOnly
		controller.maxUnavailable serviceAccount.create serviceAccount.name rbac.create metrics.settings
		metrics.extraEndpoints metrics.keep metrics.drop metrics.rules metrics.tenantLabel metrics.aggregation
		metrics.reduce metrics.forwardTo logs.stages logs.attachPodLabels`

	removal := "--set=" + strings.Join(strings.Fields(added), "=null,") + "=null"
	if render(t, chart, bothURLs, removal) != render(t, chart, bothURLs) {
		t.Error("the manifests differ")
	}
}

func TestProposedRulesPrecedeTheWriter(t *testing.T) {
	files := findObject(t, render(t, chart, bothURLs, "--values=../../try/reduce/testdata/reduce.yaml"), "ConfigMap").Data
	check(t, validate(t, files))

	config := strings.Join(strings.Fields(files["config.alloy"]), " ")
	for _, want := range []string{
		`prometheus.relabel "reduce" { forward_to = [prometheus.aggregate.reduce_15s.receiver]`,
		`regex = "http\\.unused|unused"`,
		`regex = "h_bucket;(0\\.1)"`,
		`"reduce_15s" { forward_to = [prometheus.aggregate.reduce_1m.receiver] interval = "15s" rule { match = "c_total"`,
		`"reduce_1m" { forward_to = [prometheus.remote_write.default.receiver] interval = "1m" rule { function = "max"`,
		`prometheus.remote_write.default.receiver`,
	} {
		if n := strings.Count(config, want); n != 1 {
			t.Errorf("%s occurs %d times, want once", want, n)
		}
	}
}

func TestTextOfSettingsStaysText(t *testing.T) {
	text := strconv.Quote("\"+sys.env(`A`)\n\t}\\ ${1} {{ fail 1 }} {\"secretKey\":\"a\"}")
	values := fmt.Sprintf(`--set-json=logs.stages=[{"static_labels":{"values":{"a":%s}}}],logs.settings.basic_auth.username=%[1]s`, text)

	files := findObject(t, render(t, chart, bothURLs, values), "ConfigMap").Data
	check(t, validate(t, files))
	if n := strings.Count(files["config.alloy"], text); n != 2 {
		t.Errorf("the text occurs %d times, want 2", n)
	}
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	f := func(values, want string) {
		t.Helper()
		_, err := runHelm(t, "template", chart, bothURLs, "--set="+values)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
	f("metrics.settings.sigv4.secret_key=plain", "would be stored in a ConfigMap")
	f("metrics.settings.bearer_token.secretKey=a", "metrics.auth.existingSecret")
	f("metrics.settings.a b=1", "is not the name of an argument")
	f("metrics.extraEndpoints.default.url=http://a", "default")
	f("traces.extraEndpoints.b.url=http://a", "set traces.url")
	f("otlp.hostOnly=true,controller.type=deployment", "needs a pod on each host")
}
