// Package snmpconfig parses the modules and auths of snmp_exporter.
package snmpconfig

import (
	"sync"

	"github.com/prometheus/snmp_exporter/config"
	"go.yaml.in/yaml/v2"
)

// Parse returns the modules and auths in text. It rejects unknown fields.
func Parse(text []byte) (*config.Config, error) {
	acceptGeneratedIndexTypes()

	c := new(config.Config)
	if err := yaml.UnmarshalStrict(text, c); err != nil {
		return nil, err
	}
	return c, nil
}

// acceptGeneratedIndexTypes lets a file load although one of its tables has an index that cannot
// become a label. Generators before 0.31 write such tables, and a scrape fails only if a device has
// rows in one.
var acceptGeneratedIndexTypes = sync.OnceFunc(func() {
	for _, name := range []string{"Bits", "DateAndTime", "Double", "EnumAsStateSet", "Float", "NTPTimeStamp", "ParseDateAndTime"} {
		config.RenderableIndexTypes[name] = true
	}
})
