package process

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/testkit/mmdb"
)

func TestGeoIP(t *testing.T) {
	name := func(n string) map[string]any { return map[string]any{"en": n, "de": "x"} }
	db := filepath.Join(t.TempDir(), "test.mmdb")
	content := mmdb.Build(10, map[string]any{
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
