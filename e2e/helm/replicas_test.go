package helm

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestUpgradeToAutoscalingKeepsTheReplicas(t *testing.T) {
	// helm template has no cluster, so this copy of the chart looks objects up in a table.
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(chart)))
	name := filepath.Join(dir, "templates", "workload.yaml")
	original, err := os.ReadFile(name)
	check(t, err)
	lookup := regexp.MustCompile(`:= lookup "(\S+)" .* \.Release\.Namespace (.*) -}}`)

	f := func(want int, objects ...string) {
		t.Helper()
		table := "{" + strings.Join(objects, ", ") + "}"
		replacement := fmt.Sprintf(`:= dig "$1" $2 (dict) (fromYaml %q) -}}`, table)
		check(t, os.WriteFile(name, lookup.ReplaceAll(original, []byte(replacement)), 0o644))

		manifests := render(t, dir, bothURLs, "--set=controller.type=deployment,autoscaling.keda.enabled=true")
		got := *cmp.Or(findObject(t, manifests, "Deployment").Spec.Replicas, new(0))
		isMarked := strings.Contains(manifests, "divvy/keep-replicas")
		if got != want || isMarked != (want > 0) {
			t.Errorf("%s: %d replicas, annotation: %t; want %d", table, got, isMarked, want)
		}
	}

	const (
		plain      = `apps/v1: {divvy: {spec: {replicas: 5}}}`
		marked     = `apps/v1: {divvy: {spec: {replicas: 7}, metadata: {annotations: {divvy/keep-replicas: "true"}}}}`
		autoscaler = `autoscaling/v2: {keda-hpa-divvy: {spec: {}}}`
	)
	f(0)
	f(5, plain)
	f(7, marked, autoscaler)
	f(0, plain, autoscaler)
}
