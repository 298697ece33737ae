package examples

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline"
)

const composeDir = "../deploy/compose/"

// A composeContainer has the fields of a service in compose.yaml that the tests check.
type composeContainer struct {
	Environment map[string]string
	Ports       []string
}

func readComposeServices(t *testing.T) map[string]composeContainer {
	t.Helper()
	text, err := os.ReadFile(composeDir + "compose.yaml")
	if err != nil {
		t.Fatal(err)
	}

	var file struct{ Services map[string]composeContainer }
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	if len(file.Services["divvy"].Ports) == 0 {
		t.Fatal("compose.yaml has no service divvy with ports")
	}
	return file.Services
}

// The configuration is valid with the defaults of the variables in compose.yaml.
func TestComposeConfigurationIsValid(t *testing.T) {
	withDefault := regexp.MustCompile(`\$\{\w+:-(.*)\}`)
	for name, value := range readComposeServices(t)["divvy"].Environment {
		t.Setenv(name, withDefault.ReplaceAllString(value, "$1"))
	}

	const name = composeDir + "config/config.alloy"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	if err := pipeline.Validate(newPipelineConfig(t), map[string][]byte{name: text}); err != nil {
		t.Error(err)
	}
	if got := formatConfig(t, name, text); got != string(text) {
		t.Errorf("run divvy fmt -w %s; formatted it is:\n%s", name, got)
	}
}

// No service of the example has a password.
func TestComposePublishesPortsOnLoopbackOnly(t *testing.T) {
	for name, service := range readComposeServices(t) {
		for _, port := range service.Ports {
			if !strings.HasPrefix(port, "127.0.0.1:") {
				t.Errorf("%s publishes %s", name, port)
			}
		}
	}
}
