package snmp

import (
	"strings"
	"testing"

	"github.com/prometheus/snmp_exporter/config"
)

func TestOnlyDeclaredLengthsAreLimited(t *testing.T) {
	f := func(types, oid string, want bool) {
		t.Helper()
		var indexes []*config.Index
		for typ := range strings.FieldsSeq(types) {
			indexes = append(indexes, &config.Index{Type: typ})
		}
		if got := hasExcessiveLength(indexes, strings.Split(oid, ".")); got != want {
			t.Errorf("%s as %s: got %t", oid, types, got)
		}
	}
	f("gauge DisplayString gauge", "4000000000.2.97.98.4000000000", false)
	f("DisplayString", "200.97", false)
	f("gauge DisplayString", "1.4000000000", true)
	f("OctetString OctetString", "1.97.4000000000", true)
	f("InetAddress gauge", "1.4.10.0.0.1.4000000000", false)
	f("InetAddress OctetString", "1.4.10.0.0.1.4000000000", true)
	f("InetAddress", "16.4000000000", true)
	f("InetAddressMissingSize OctetString", "1.10.0.0.1.4000000000", true)
	f("PhysAddress48 OctetString", "1.2.3.4.5.6.4000000000", true)
	f("LldpPortId", "5.1.4000000000", true)
}
