package exporters

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configcompression"
	"go.opentelemetry.io/collector/config/configoptional"
	"go.opentelemetry.io/collector/pdata/pcommon"
)

// fileConfig has the settings of the Collector's exporter for files.
type fileConfig struct {
	Path          string                                  `mapstructure:"path"`
	Append        bool                                    `mapstructure:"append"` // no effect: it always appends
	Format        string                                  `mapstructure:"format"`
	Compression   string                                  `mapstructure:"compression"`
	Parameters    configcompression.CompressionParams     `mapstructure:"compression_params"`
	FlushInterval time.Duration                           `mapstructure:"flush_interval"`   // no effect: there is no buffer
	CreateFolder  bool                                    `mapstructure:"create_directory"` // no effect: it is always created
	Rotation      configoptional.Optional[rotationConfig] `mapstructure:"rotation"`
	GroupBy       groupByConfig                           `mapstructure:"group_by"`
}

type rotationConfig struct {
	MaxMegabytes int  `mapstructure:"max_megabytes"` // 0: the default
	MaxDays      int  `mapstructure:"max_days"`      // 0: no limit
	MaxBackups   int  `mapstructure:"max_backups"`   // 0: no limit
	LocalTime    bool `mapstructure:"localtime"`
}

type groupByConfig struct {
	Enabled      bool   `mapstructure:"enabled"`
	Attribute    string `mapstructure:"resource_attribute"`
	MaxOpenFiles int    `mapstructure:"max_open_files"` // no effect: a file is open only during a write
}

const defaultMegabytes = 100

func newFileConfig() component.Config {
	return &fileConfig{
		Format:        "json",
		FlushInterval: time.Second,
		Rotation:      configoptional.Default(rotationConfig{MaxMegabytes: defaultMegabytes, MaxBackups: 100}),
		GroupBy:       groupByConfig{Attribute: "fileexporter.path_segment", MaxOpenFiles: 100},
	}
}

// Validate reports all invalid settings.
func (c *fileConfig) Validate() error {
	var errs []error
	if c.Path == "" {
		errs = append(errs, errors.New("'path' is required"))
	}

	if c.Format != "json" && c.Format != "proto" {
		errs = append(errs, fmt.Errorf("'format' %q is not known; use json or proto", c.Format))
	}
	if c.Compression != "" && c.Compression != "zstd" {
		errs = append(errs, fmt.Errorf("'compression' %q is not known; use zstd, or remove it", c.Compression))
	}

	hasPlaceholder := strings.Count(c.Path, "*") == 1 && c.Path[0] != '*'
	if c.GroupBy.Enabled && !hasPlaceholder {
		errs = append(errs, errors.New(`'path' needs one * for group_by, as in "/data/*.json"`))
	}
	if r := c.Rotation.Get(); r != nil && min(r.MaxMegabytes, r.MaxDays, r.MaxBackups) < 0 {
		errs = append(errs, errors.New("'rotation' has a negative limit"))
	}
	return errors.Join(errs...)
}

// choosePath returns the file for a resource. The attribute value cannot escape the configured
// directory.
func (c *fileConfig) choosePath(r pcommon.Resource) (string, error) {
	value, ok := r.Attributes().Get(c.GroupBy.Attribute)
	if !ok {
		return "", fmt.Errorf("a resource lacks the attribute %s, which group_by needs", c.GroupBy.Attribute)
	}

	segment := path.Clean("/" + value.AsString())[1:]
	if segment == "" || len(segment) > 200 || strings.Contains(segment, "\x00") {
		return "", fmt.Errorf("the attribute %s is not usable in a file name: %.40q",
			c.GroupBy.Attribute, value.AsString())
	}
	return strings.Replace(c.Path, "*", segment, 1), nil
}
