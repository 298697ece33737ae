package examples

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	_ "unsafe" // for go:linkname

	"github.com/grafana/alloy/syntax/vm"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// identifiers holds the standard library. No public API serves: its package is internal, and
// vm.Scope cannot list it. It can go when vm.Scope can.
//
//go:linkname identifiers github.com/grafana/alloy/syntax/internal/stdlib.Identifiers
var identifiers map[string]any

var (
	functionHeading = regexp.MustCompile("^# `(.+)`\n") // follows "\n##"
	expressionBlock = regexp.MustCompile("(?s)```alloy expressions\n(.+?)```")
	expressionPair  = regexp.MustCompile(`(?s)(.+?)\n// ([^\n]+)\n+`) // an expression, and its result in a comment
	aliasRow        = regexp.MustCompile("(?m)^\\| `(\\w+)` \\| `([\\w.]+)` \\|$")
)

func TestEveryFunctionHasAnExampleWithItsResult(t *testing.T) {
	setUpExampleMachine(t)
	sections := readFunctionSections()
	names, _ := listIdentifiers(t)

	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			checkFunctionExamples(t, sections[name], name, name)

			isMarked := strings.Contains(sections[name], "**Experimental.**")
			if isExperimental := new(vm.Scope).IsStdlibExperimental(name); isMarked != isExperimental {
				t.Errorf("marked as experimental: %t, want %t", isMarked, isExperimental)
			}
		})
	}

	for name := range sections {
		if !slices.Contains(names, name) {
			t.Errorf("docs/functions.md describes %s, which does not exist or is deprecated", name)
		}
	}
}

func TestDeprecatedNamesGiveTheResultsOfTheirReplacements(t *testing.T) {
	setUpExampleMachine(t)
	sections := readFunctionSections()
	page, _ := docs.ReadPage("functions")

	var listed []string
	for _, row := range aliasRow.FindAllStringSubmatch(page, -1) {
		alias, replacement := row[1], row[2]
		listed = append(listed, alias)
		t.Run(alias, func(t *testing.T) { checkFunctionExamples(t, sections[replacement], replacement, alias) })
	}

	if _, deprecated := listIdentifiers(t); !slices.Equal(listed, deprecated) {
		t.Errorf("docs/functions.md lists the deprecated names %q, want %q", listed, deprecated)
	}
}

// listIdentifiers returns the full names of all functions and constants, sorted.
func listIdentifiers(t *testing.T) (current, deprecated []string) {
	if len(identifiers) == 0 {
		t.Fatal("the standard library has moved: correct the go:linkname directive")
	}

	current = []string{"module_path"}
	for name, value := range identifiers {
		switch namespace := reflect.ValueOf(value); {
		case new(vm.Scope).IsStdlibDeprecated(name):
			deprecated = append(deprecated, name)
		case namespace.Kind() == reflect.Map:
			for member := range namespace.Seq() {
				current = append(current, name+"."+member.String())
			}
		default:
			current = append(current, name)
		}
	}

	slices.Sort(current)
	slices.Sort(deprecated)
	return current, deprecated
}

// readFunctionSections returns the text below the heading of each function and constant.
func readFunctionSections() map[string]string {
	page, _ := docs.ReadPage("functions")

	sections := map[string]string{}
	for section := range strings.SplitSeq(page, "\n##") {
		if m := functionHeading.FindStringSubmatch(section); m != nil {
			sections[m[1]] = section
		}
	}
	return sections
}

// setUpExampleMachine creates the environment that the page describes.
func setUpExampleMachine(t *testing.T) {
	t.Setenv("REGION", "eu-west")
	t.Setenv("ZONE", "") // restores the variable after the test
	if err := os.Unsetenv("ZONE"); err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	if err := os.WriteFile("tenant.txt", []byte("payments"), 0o600); err != nil {
		t.Fatal(err)
	}

	constants := identifiers["constants"].(map[string]string)
	actual := maps.Clone(constants)
	t.Cleanup(func() { maps.Copy(constants, actual) })

	example := map[string]string{"hostname": "web-1", "os": "linux", "arch": "amd64", "version": "v1.2.3"}
	for name := range constants {
		constants[name] = example[name]
	}
}

// checkFunctionExamples evaluates the examples in the section of the function name, with calledAs in
// the place of that name.
func checkFunctionExamples(t *testing.T, section, name, calledAs string) {
	blocks := expressionBlock.FindAllStringSubmatch(section, -1)
	if len(blocks) == 0 {
		t.Fatalf("docs/functions.md has no example of %s", name)
	}

	for _, block := range blocks {
		if rest := expressionPair.ReplaceAllString(block[1], ""); rest != "" {
			t.Errorf("no comment with a result follows %s", rest)
		}

		for _, pair := range expressionPair.FindAllStringSubmatch(block[1], -1) {
			expression, result := pair[1], pair[2]
			if !strings.Contains(expression, name) {
				t.Errorf("%s does not use %s", expression, name)
			}

			expression = strings.ReplaceAll(expression, name, calledAs)
			got, want := evaluateAsJSON(t, expression), evaluateAsJSON(t, result)
			if got != want {
				t.Errorf("%s is %s, want %s", expression, got, want)
			}
		}
	}
}

// probeArguments receive the value of an expression.
type probeArguments struct {
	Value any `alloy:"value,attr"`
}

// evaluateAsJSON evaluates an expression in a configuration. JSON hides the Go types of numbers and
// lists, which the language does not distinguish.
func evaluateAsJSON(t *testing.T, expression string) string {
	t.Helper()

	cfg := newPipelineConfig(t)
	cfg.Kinds = append(cfg.Kinds, component.Of[probeArguments, component.None]("test.probe", nil))
	cfg.Level = component.Experimental
	cfg.Path = "/etc/divvy"

	source := fmt.Sprintf(`
		local.file "tenant" {
			filename  = "tenant.txt"
			is_secret = true
		}

		test.probe "example" {
			value = %s
		}`, expression)
	config, err := sandbox.Load(cfg, map[string][]byte{"config.alloy": []byte(source)}, nil)
	if err != nil {
		t.Fatal(err)
	}

	i := slices.IndexFunc(config.Components, func(c sandbox.Component) bool { return c.ID == "test.probe.example" })
	probe, ok := config.Components[i].Arguments.(probeArguments)
	if !ok {
		t.Fatalf("evaluate %s: %s", expression, config.Components[i].Missing)
	}

	text, err := json.Marshal(probe.Value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
