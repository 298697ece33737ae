package otelcol

import (
	"cmp"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/storage/filestorage"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
)

// newFileStorageFactory makes the library's extension with the defaults of the language. Its directories
// stay empty until the component has one: see setDefaultStorageDir.
func newFileStorageFactory() library.Factory {
	f := filestorage.NewFactory()
	return library.NewFactory(f.Type(), func() component.Config {
		c := f.CreateDefaultConfig().(*filestorage.Config)
		c.CreateDirectory, c.Directory, c.Compaction.Directory = true, "", ""
		return c
	}, f.Create, f.Stability())
}

// setDefaultStorageDir has a storage use dir, unless it names another one.
func setDefaultStorageDir(cfg component.Config, dir string) {
	if c, ok := cfg.(*filestorage.Config); ok {
		c.Directory = cmp.Or(c.Directory, dir)
		c.Compaction.Directory = cmp.Or(c.Compaction.Directory, c.Directory)
	}
}
