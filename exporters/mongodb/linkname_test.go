package mongodb

import (
	"os"
	"strings"
	"testing"
)

// This test has no build tag, so that it runs with the default build.
func TestDeclarationsAreForTheLinkedVersion(t *testing.T) {
	const module = "github.com/percona/mongodb_exporter v0.47.2\n"
	if text, err := os.ReadFile("../../go.mod"); !strings.Contains(string(text), module) {
		t.Errorf("compare linkname.go and collectors.go with the new exporter, run the tests with the tag mongodb, and update this version (%v)", err)
	}
}
