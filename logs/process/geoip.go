package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"github.com/jmespath-community/go-jmespath/pkg/api"
	"github.com/oschwald/maxminddb-golang/v2"
)

// GeoIP looks up an IP address in a MaxMind database. The file is opened when the stage is loaded.
type GeoIP struct {
	DB            string
	Source        string
	DBType        string            // city, country or asn; "": all fields of the database
	CustomLookups map[string]string // JMESPath of the record, by name
}

// The paths of the values in a record. City databases also contain the country fields.
var (
	countryPaths = map[string][]any{
		"geoip_country_name":   {"country", "names", "en"},
		"geoip_country_code":   {"country", "iso_code"},
		"geoip_continent_name": {"continent", "names", "en"},
		"geoip_continent_code": {"continent", "code"},
	}
	cityPaths = map[string][]any{
		"geoip_city_name":          {"city", "names", "en"},
		"geoip_location_latitude":  {"location", "latitude"},
		"geoip_location_longitude": {"location", "longitude"},
		"geoip_postal_code":        {"postal", "code"},
		"geoip_timezone":           {"location", "time_zone"},
		"geoip_subdivision_name":   {"subdivisions", -1, "names", "en"}, // the smallest one
		"geoip_subdivision_code":   {"subdivisions", -1, "iso_code"},
	}
	asnPaths = map[string][]any{
		"geoip_autonomous_system_number":       {"autonomous_system_number"},
		"geoip_autonomous_system_organization": {"autonomous_system_organization"},
	}
)

// recordPaths returns the paths of the values in a database of the given type.
func recordPaths(dbType string) ([]map[string][]any, error) {
	switch dbType {
	case "":
		return []map[string][]any{countryPaths, cityPaths, asnPaths}, nil
	case "city":
		return []map[string][]any{countryPaths, cityPaths}, nil
	case "country":
		return []map[string][]any{countryPaths}, nil
	case "asn":
		return []map[string][]any{asnPaths}, nil
	}
	return nil, fmt.Errorf("db_type %q is unknown: use city, country or asn", dbType)
}

func (p GeoIP) declareValues(n *valueUsage) {
	n.markRead(p.Source)
	n.markWritten(sortedKeys(p.CustomLookups)...)
	paths, _ := recordPaths(p.DBType)
	for _, byName := range paths {
		n.markWritten(sortedKeys(byName)...)
	}
}

func (p GeoIP) compile(b *builder) error {
	if p.DB == "" || p.Source == "" {
		return errors.New("db and source must not be empty: " +
			"name the file of the database, and the value that has the address")
	}
	paths, err := recordPaths(p.DBType)
	if err != nil {
		return err
	}

	d := &geoIPStage{source: b.findSlot(p.Source)}
	for _, byName := range paths {
		for _, name := range sortedKeys(byName) {
			if slot := b.findSlot(name); slot != noSlot {
				d.fields = append(d.fields, geoField{slot, byName[name]})
			}
		}
	}

	for _, name := range sortedKeys(p.CustomLookups) {
		expr, err := api.Compile(orDefault(p.CustomLookups[name], name))
		if err != nil {
			return fmt.Errorf("custom_lookups: expression %q for %s is not JMESPath: %w",
				p.CustomLookups[name], name, err)
		}
		if slot := b.findSlot(name); slot != noSlot {
			d.custom = append(d.custom, computedField{slot, expr})
		}
	}

	if b.p != nil {
		d.db = b.getSharedState(func() (db *maxminddb.Reader) {
			db, err = maxminddb.Open(p.DB)
			return db
		})

		if err != nil {
			return fmt.Errorf("stage.geoip: open db: %w", err)
		}
	}

	b.addStep(d)
	return nil
}

type geoIPStage struct {
	source int
	db     *maxminddb.Reader
	fields []geoField
	custom []computedField
}

// A geoField maps a path in a record to a slot.
type geoField struct {
	slot int
	path []any
}

func (g *geoIPStage) processLine(l *line) verdict {
	t, ok := l.getText(g.source)
	if !ok {
		return nextStep
	}
	addr, err := netip.ParseAddr(string(t))
	if err != nil {
		return nextStep
	}

	found := g.db.Lookup(addr.Unmap())
	if !found.Found() {
		return nextStep
	}

	for _, f := range g.fields {
		var v any
		if found.DecodePath(&v, f.path...) == nil {
			l.setGeoValue(f.slot, v)
		}
	}

	if len(g.custom) == 0 {
		return nextStep
	}
	var all any
	if found.Decode(&all) != nil {
		return nextStep
	}
	// Convert through JSON, because JMESPath does not support integer types.
	text, err := json.Marshal(all)
	if err != nil || json.Unmarshal(text, &all) != nil {
		return nextStep
	}

	for _, e := range g.custom {
		l.evalExpression(e, all)
	}
	return nextStep
}

// setGeoValue sets a value to a decoded field of a record. It ignores empty strings.
func (l *line) setGeoValue(slot int, v any) {
	switch v := v.(type) {
	case string:
		if v != "" {
			l.vals[slot] = value{kind: kindString, text: []byte(v)}
		}
	case float64:
		l.vals[slot] = value{kind: kindNumber, text: strconv.AppendFloat(nil, v, 'f', -1, 64)}
	case nil:
	default:
		l.vals[slot] = value{kind: kindNumber, text: fmt.Append(nil, v)}
	}
}
