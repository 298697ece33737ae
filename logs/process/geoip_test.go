package process

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"testing"
)

// buildMMDB returns a database in MaxMind's format, with one record for 10.0.0.0/8:
//
//	tree of bits | 16 zeros | record | mark | metadata
//
// Each tree node has two 24-bit numbers. A number below the node count is the next node, the node
// count means "not found", and a larger number is an offset after the tree.
func buildMMDB(record any) []byte {
	const bits = 8
	var out []byte
	for i := range bits {
		to := [2]uint32{bits, bits}
		to[10>>(bits-1-i)&1] = uint32(i + 1)
		if i == bits-1 {
			to[0] = bits + 16 // the last bit of 10 is 0
		}
		for _, n := range to {
			out = append(out, byte(n>>16), byte(n>>8), byte(n))
		}
	}
	out = append(out, make([]byte, 16)...)
	out = appendMMDBValue(out, record)
	out = append(out, "\xab\xcd\xefMaxMind.com"...)
	return appendMMDBValue(out, map[string]any{
		"node_count": uint32(bits), "record_size": uint16(24), "ip_version": uint16(4), "database_type": "Test",
		"binary_format_major_version": uint16(2), "binary_format_minor_version": uint16(0), "build_epoch": uint32(1),
	})
}

// appendMMDBValue appends the type, size and content of v.
func appendMMDBValue(dst []byte, v any) []byte {
	head := func(kind, size int) {
		if kind > 7 {
			dst = append(dst, byte(size), byte(kind-7))
			return
		}
		dst = append(dst, byte(kind<<5|min(size, 29)))
		if size >= 29 {
			dst = append(dst, byte(size-29))
		}
	}
	switch v := v.(type) {
	case string:
		head(2, len(v))
		return append(dst, v...)
	case float64:
		head(3, 8)
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(v))
	case uint16:
		head(5, 2)
		return binary.BigEndian.AppendUint16(dst, v)
	case uint32:
		head(6, 4)
		return binary.BigEndian.AppendUint32(dst, v)
	case []any:
		head(11, len(v))
		for _, one := range v {
			dst = appendMMDBValue(dst, one)
		}
	case map[string]any:
		head(7, len(v))
		for _, name := range sortedKeys(v) {
			dst = appendMMDBValue(appendMMDBValue(dst, name), v[name])
		}
	}
	return dst
}

func TestGeoIP(t *testing.T) {
	name := func(n string) map[string]any { return map[string]any{"en": n, "de": "x"} }
	db := filepath.Join(t.TempDir(), "test.mmdb")
	content := buildMMDB(map[string]any{
		"city": map[string]any{"names": name("Kassel")}, "country": map[string]any{"names": name("Germany"), "iso_code": "DE"},
		"location": map[string]any{"latitude": 51.25, "time_zone": "Europe/Berlin"}, "postal": map[string]any{"code": ""},
		"subdivisions":             []any{map[string]any{"iso_code": "HE"}, map[string]any{"iso_code": "KS"}},
		"autonomous_system_number": uint32(64512), "dept": map[string]any{"id": uint32(7)},
	})
	if err := os.WriteFile(db, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(s GeoIP, line, want string) {
		t.Helper()
		s.DB, s.Source = db, "ip"
		newChecker(t, extractJSON("ip"), s, asLabels("geoip_city_name", "geoip_country_code", "geoip_location_latitude", "geoip_postal_code", "geoip_subdivision_code", "geoip_autonomous_system_number", "dept"))(want, line)
	}
	line := `{"ip":"10.1.2.3"}`
	f(GeoIP{DBType: "city"}, line, `{geoip_city_name="Kassel", geoip_country_code="DE", geoip_location_latitude="51.25", geoip_subdivision_code="KS"} `+line)
	f(GeoIP{DBType: "asn", CustomLookups: map[string]string{"dept": "dept.id"}}, line, `{dept="7", geoip_autonomous_system_number="64512"} `+line)
	f(GeoIP{DBType: "country"}, line, `{geoip_country_code="DE"} `+line)
	f(GeoIP{}, `{"ip":"::ffff:10.1.2.3"}`, `{geoip_autonomous_system_number="64512", geoip_city_name="Kassel", geoip_country_code="DE", geoip_location_latitude="51.25", geoip_subdivision_code="KS"} {"ip":"::ffff:10.1.2.3"}`)
	f(GeoIP{}, `{"ip":"11.0.0.1"}`, `{"ip":"11.0.0.1"}`)
	f(GeoIP{}, `{"ip":"2001:db8::1"}`, `{"ip":"2001:db8::1"}`)
	f(GeoIP{}, `{"ip":"no"}`, `{"ip":"no"}`)
}
