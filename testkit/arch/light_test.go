package arch

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

var largeLibrary = regexp.MustCompile(`(?m)^(k8s\.io/api/|go\.opentelemetry\.io/collector/component|google\.golang\.org/api/compute).*`)

// One such import would add minutes to make demo and make test.
func TestQuickTargetsNeedNoLargeLibrary(t *testing.T) {
	list, err := os.ReadFile("../../.ci/light")
	if err != nil {
		t.Fatal(err)
	}

	packages := regexp.MustCompile(`(?m)^\./.*`).FindAllString(string(list), -1)
	files := regexp.MustCompile(`(?m)^e2e/.*`).FindAllString(string(list), -1)
	for _, patterns := range [][]string{{"./cmd/divvy-slim"}, packages, files} {
		cmd := exec.Command("go", append([]string{"list", "-deps", "-test"}, patterns...)...)
		cmd.Dir = "../.."
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}

		if found := largeLibrary.Find(out); found != nil {
			t.Errorf("%s is a dependency of %v", found, patterns)
		}
	}
}
