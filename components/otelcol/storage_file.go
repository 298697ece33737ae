package otelcol

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/storage/filestorage"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/xextension/storage"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/supervise"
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

	create := func(ctx context.Context, set library.Settings, cfg component.Config) (library.Extension, error) {
		e, err := f.Create(ctx, set, cfg)
		if err != nil {
			return nil, err
		}
		return fileStorage{e.(storage.Extension), cfg.(*filestorage.Config).Directory, set.Logger}, nil
	}
	return library.NewFactory(f.Type(), newConfig, create, f.Stability())
}

// A fileStorage replaces a damaged database with an empty one. Upstream fails at each start, or
// panics in a goroutine of its own. The receivers have a copy of their positions.
type fileStorage struct {
	storage.Extension
	dir string
	log *zap.Logger
}

// GetClient implements storage.Extension.
func (s fileStorage) GetClient(
	ctx context.Context, kind component.Kind, id component.ID, name string,
) (storage.Client, error) {
	file := strings.ToLower(kind.String()) + "_" + id.Type().String() + "_" + id.Name()
	if name != "" {
		file += "_" + name
	}
	file = filepath.Join(s.dir, strings.ReplaceAll(file, "/", "~002F")) // the only character of an ID that upstream escapes

	if damage := findDamage(file); damage != nil {
		s.log.Warn("the database is damaged, and is replaced", zap.String("file", file), zap.Error(damage))
		if err := os.Rename(file, file+".damaged"); err != nil {
			return nil, err
		}
	}
	return s.Extension.GetClient(ctx, kind, id, name)
}

// findDamage reads a whole database. It returns nil if the file is intact, empty, locked or inaccessible.
func findDamage(file string) error {
	if info, err := os.Stat(file); err != nil || info.Size() == 0 {
		return nil
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped, and may lack pages

	err := supervise.Catch(func() error {
		db, err := bbolt.Open(file, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
		if err != nil {
			return err
		}
		defer db.Close()

		return db.View(func(tx *bbolt.Tx) error {
			return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
				return b.ForEach(func(key, value []byte) error {
					crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, value) // touches each page
					return nil
				})
			})
		})
	})

	_, isSystemError := errors.AsType[syscall.Errno](err)
	if isSystemError || errors.Is(err, bolterrors.ErrTimeout) {
		return nil
	}
	return err
}

// setDefaultStorageDir makes a file storage use dir, unless it has a directory already.
func setDefaultStorageDir(cfg component.Config, dir string) {
	if c, ok := cfg.(*filestorage.Config); ok {
		c.Directory = cmp.Or(c.Directory, telemetry.ChooseAlloyDir(dir))
		c.Compaction.Directory = cmp.Or(c.Compaction.Directory, c.Directory)
	}
}
