package discovery

import (
	"errors"
	"fmt"
	"strings"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// File returns the component type discovery.file.
func File() component.Kind {
	build := NewFinder(fileSDArguments.buildConfig)
	return component.Of[fileSDArguments, adapter.TargetsExport]("discovery.file", build).
		As(accounting.RoleDiscovery, component.OnlyReads, component.Discovers).Shows(live.Targets)
}

// fileSDArguments are the arguments of discovery.file: target groups in JSON
// or YAML files, which are watched.
type fileSDArguments struct {
	// Files end in .json, .yml or .yaml; the last element of a path may be
	// a pattern.
	Files []string `alloy:"files,attr"`

	// RefreshInterval is how often the files are reread. Changes are detected immediately if the
	// file system supports notifications.
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *fileSDArguments) SetToDefault() {
	*a = fileSDArguments{RefreshInterval: 5 * time.Minute}
}

// Validate reports paths that the discoverer would not read.
func (a *fileSDArguments) Validate() error {
	errs := []error{adapter.CheckPositive("refresh_interval", a.RefreshInterval)}
	for _, path := range a.Files {
		errs = append(errs, validateFileSDPath(path))
	}
	return errors.Join(errs...)
}

// validateFileSDPath applies the discoverer's rule for paths, with a more specific error.
func validateFileSDPath(path string) error {
	switch path[strings.LastIndexByte(path, '.')+1:] {
	case "json", "yml", "yaml", "JSON", "YML", "YAML":
	default:
		return fmt.Errorf("file %q must end in .json, .yml or .yaml", path)
	}

	if _, after, has := strings.Cut(path, "*"); has && strings.Contains(after, "/") {
		return fmt.Errorf("file %q may have a * in its last element only", path)
	}
	return nil
}

func (a fileSDArguments) buildConfig() sd.Config {
	return &discovery.Files{Paths: a.Files, Every: a.RefreshInterval}
}
