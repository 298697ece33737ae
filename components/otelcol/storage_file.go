package otelcol

import (
	"cmp"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/storage/filestorage"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"

	"github.com/divvy-collector/divvy/telemetry"
)

// newFileStorageFactory returns the upstream factory with Alloy's defaults. The directories are
// unset until the component's directory is known: see setDefaultStorageDir.
func newFileStorageFactory() library.Factory {
	f := filestorage.NewFactory()
	newConfig := func() component.Config {
		c := f.CreateDefaultConfig().(*filestorage.Config)
		c.CreateDirectory = true
		c.Directory = ""
		c.Compaction.Directory = ""
		return c
	}
	return library.NewFactory(f.Type(), newConfig, f.Create, f.Stability())
}

// setDefaultStorageDir makes a file storage use dir, unless it has a directory already.
func setDefaultStorageDir(cfg component.Config, dir string) {
	if c, ok := cfg.(*filestorage.Config); ok {
		c.Directory = cmp.Or(c.Directory, telemetry.ChooseAlloyDir(dir))
		c.Compaction.Directory = cmp.Or(c.Compaction.Directory, c.Directory)
	}
}
