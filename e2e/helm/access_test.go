package helm

import (
	"slices"
	"strings"
	"testing"
)

func TestEveryPodRestrictsItsClients(t *testing.T) {
	f := func(kind, values string, want bool) {
		t.Helper()
		env := findObject(t, render(t, chart, bothURLs, values), kind).Spec.Template.Spec.Containers[0].Env
		if got := slices.Contains(env, struct{ Name, Value string }{"DIVVY_RESTRICT_CLIENTS", "true"}); got != want {
			t.Errorf("%s: the %s has %v", values, kind, env)
		}
	}
	f("DaemonSet", "--set=http=null", true) // as with --reuse-values of an older chart
	f("StatefulSet", "--set=controller.type=statefulset", true)
	f("DaemonSet", large, true)
	f("Deployment", large, true)
	f("DaemonSet", "--set=http.restrictClients=false", false)
}

func TestPasswordReachesBothWorkloads(t *testing.T) {
	for _, tls := range []string{"", ",tls.enabled=true,tls.existingSecret=certificate"} {
		values := "--set=http.existingSecret=login" + tls
		for name, config := range readConfigs(t, large, values) {
			hasTLS := strings.Contains(config, "cert_pem")
			if !strings.Contains(config, "local.file.http_password.content") || hasTLS != (tls != "") {
				t.Errorf("%s: %s has:\n%s", values, name, config)
			}
		}

		workloads := render(t, chart, bothURLs, large, values, "--show-only=templates/workload.yaml")
		if n := strings.Count(workloads, `secretName: "login"`); n != 2 {
			t.Errorf("%s: %d workloads mount the Secret", values, n)
		}
	}
}
