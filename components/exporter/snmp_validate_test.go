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

func TestSNMPAcceptsTheIndexTypesOfOlderGenerators(t *testing.T) {
	a := snmpArguments{Merge: "replace"}
	a.Config.Value = "modules: {m: {metrics: [{name: a, oid: 1.2.3, type: gauge, indexes: [{labelname: t, type: DateAndTime}]}]}}"
	if err := a.Validate(); err != nil {
		t.Error(err)
	}
}
