package components

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
	"github.com/divvy-collector/divvy/testkit/reference"
)

// listOddValues returns literals that are wrong for many arguments of the same type.
func listOddValues(a reference.Argument) []string {
	if extremes := configgen.ListExtremes(a); extremes != nil {
		return extremes[:2]
	}
	t := a.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case a.Block:
		return []string{""}
	case t.Kind() == reflect.String, t == reflect.TypeFor[alloytypes.OptionalSecret]():
		return []string{`""`, `"("`, `"127.0.0.1:1"`}
	case t.Kind() == reflect.Bool:
		return []string{"true", "false"}
	case t.Kind() == reflect.Slice:
		return []string{`[]`, `[""]`, `["("]`, `["a", "a"]`, `[{}]`}
	case t.Kind() == reflect.Map:
		return []string{`{"" = ""}`, `{"(" = "("}`}
	}
	return nil
}

// dependsOnMachine matches the errors that validation cannot detect.
var dependsOnMachine = regexp.MustCompile(`no such file or directory|is a directory|in-cluster configuration|(default|Google|SigV4) credentials|` +
	`environment variable|DATA_SOURCE_NAME is not set|shared config profile`)

// Every argument gets odd values. The components are built but not run.
func TestValidatedConfigurationsLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "eu-west-1")
	t.Setenv("GCE_METADATA_HOST", "127.0.0.1:1")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Chdir(t.TempDir()) // some components create the directory that they are given
	hints, loaded := configgen.DefaultHints(), 0
	for _, kind := range All() {
		g := configgen.New(kind, hints)
		config := pipeline.Config{Kinds: All(), Level: component.Experimental, Env: component.Env{Dir: t.TempDir(), View: cell.New(owner.NewView())}}
		for _, a := range g.Arguments {
			for _, value := range listOddValues(a) {
				sources := map[string][]byte{"a.alloy": []byte(g.Generate(a, value))}
				if pipeline.Validate(config, sources) != nil {
					continue
				}
				if err := pipeline.New(config).Load(sources); err == nil {
					loaded++
				} else if !dependsOnMachine.MatchString(err.Error()) {
					t.Errorf("%s %s = %s: %s", kind.Name, a.Path(), value, strings.TrimSpace(err.Error()))
				}
			}
		}
	}
	if loaded < 5000 {
		t.Errorf("only %d configurations were loaded", loaded)
	}
}
