package exporter

import (
	"strings"
	"testing"
)

func TestSNMPValidationDoesNotQuoteValues(t *testing.T) {
	a := snmpArguments{Merge: "replace"}
	a.Config.Value = "auths: {main: hunter2}"
	if err := a.Validate(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v; want an error without the value", err)
	}
}
