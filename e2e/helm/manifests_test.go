package helm

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const manifestsDir = "../../deploy/kubernetes"

// helmLines matches the lines that only a release has. The selector of an installed StatefulSet
// cannot change, so it must not get the instance label.
var helmLines = regexp.MustCompile(`(?m)^ *(# Source|app.kubernetes.io/(instance|managed-by)|helm.sh/chart): .*\n`)

// releasedNames restores the names of the roles in the released manifests.
var releasedNames = strings.NewReplacer(
	`"divvy:divvy"`, "divvy",
	`"divvy:divvy:references"`, "divvy-references",
	`"divvy:divvy:peers"`, "divvy-peers",
)

// namedEndpoint matches the name and URL of the endpoint. The released configuration has no name,
// and a new one would leave its queue behind.
var namedEndpoint = regexp.MustCompile(`// With a name.*\n.*\n\s*url  = (.*)`)

var blankLines = regexp.MustCompile(`\n{2,}`)

func TestManifestsAreGeneratedFromTheChart(t *testing.T) {
	renderTemplates := func(names ...string) (text string) {
		for _, name := range names {
			text += render(t, chart, "--values="+manifestsDir+"/values.yaml", "--show-only=templates/"+name+".yaml")
		}
		return text
	}
	formatManifests := func(names ...string) string {
		text := helmLines.ReplaceAllString(renderTemplates(names...), "")
		text = blankLines.ReplaceAllString(text, "\n")
		return "# Generated from deploy/helm/divvy by make manifests.\n" + releasedNames.Replace(text)
	}

	config := findObject(t, renderTemplates("configmap"), "ConfigMap").Data["config.alloy"]
	config = namedEndpoint.ReplaceAllString(config, `url = coalesce(sys.env("REMOTE_WRITE_URL"), $1)`)
	if !strings.Contains(config, "REMOTE_WRITE_URL") {
		t.Fatalf("the endpoint is not found in:\n%s", config)
	}
	check(t, validate(t, map[string]string{"config.alloy": config}))

	files := map[string]string{
		"config.alloy":     "// Generated from deploy/helm/divvy by make manifests. Edit your own copy.\n\n" + strings.TrimSpace(config) + "\n",
		"rbac.yaml":        formatManifests("rbac"),
		"secret.yaml":      formatManifests("secret"),
		"statefulset.yaml": formatManifests("services", "disruptionbudget", "workload"),
	}
	for name, want := range files {
		path := filepath.Join(manifestsDir, name)
		if *rewrite {
			check(t, os.WriteFile(path, []byte(want), 0o644))
		}
		if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s is stale: run make manifests", path)
		}
	}
}
