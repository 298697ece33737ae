//go:build linux && (amd64 || arm64)

package ebpf

import (
	"cmp"
	"debug/elf"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"go.opentelemetry.io/ebpf-profiler/libpf"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

const unknownFunction = "[unknown]"

const (
	maxCachedFiles = 4096
	maxCachedBytes = 256 << 20
)

// A symbolizer names native frames. It reads the symbols of a file at its first sample.
type symbolizer struct {
	memory *memory.Account
	log    *slog.Logger
	tables *cache.Cache[libpf.FileID, symbolTable]
	failed map[libpf.FileID]bool // since the start of the interval
}

func newSymbolizer(cfg Config) *symbolizer {
	tables := cache.New[libpf.FileID, symbolTable](maxCachedFiles, int(min(maxCachedBytes, cfg.Memory.Limit()/4)))
	return &symbolizer{cfg.Memory, cfg.Log, tables, map[libpf.FileID]bool{}}
}

// nameFrame returns the function of a frame, or else its file.
func (s *symbolizer) nameFrame(pid int, f libpf.Frame) string {
	if name := f.FunctionName.String(); name != "" || !f.Mapping.Valid() {
		return cmp.Or(name, unknownFunction)
	}

	file := f.Mapping.Value().File.Value()
	table, ok := s.tables.Get(file.FileID)
	if !ok && f.Type != libpf.KernelFrame && !s.failed[file.FileID] {
		err := supervise.Catch(func() (err error) { // debug/elf is not hardened
			table, err = s.loadTable(pid, file)
			return err
		})
		s.failed[file.FileID] = err != nil
		if err != nil {
			s.log.Debug("cannot read symbols", "file", file.FileName.String(), "pid", pid, "err", err)
		} else {
			s.tables.Put(file.FileID, table, table.countBytes())
		}
	}

	return cmp.Or(table.findName(uint64(f.AddressOrLineno)), file.FileName.String())
}

func (s *symbolizer) loadTable(pid int, file libpf.FrameMappingFileData) (symbolTable, error) {
	mapped, name, err := openMappedFile(pid, file)
	if err != nil {
		return nil, err
	}
	defer mapped.Close()
	parsed, err := elf.NewFile(mapped)
	if err != nil {
		return nil, err
	}

	if parsed.SectionByType(elf.SHT_SYMTAB) == nil {
		for _, candidate := range listDebugFiles(parsed, name, file.GnuBuildID) {
			if table, err := s.readDebugFile(pid, candidate); err == nil && len(table) > 0 {
				return table, nil
			}
		}
	}
	return readSymbols(parsed, s.memory)
}

// openMappedFile opens a file through the mappings of a process, which also works for a container
// and for a deleted file. name is its path for the process.
func openMappedFile(pid int, file libpf.FrameMappingFileData) (f *os.File, name string, err error) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/map_files/*", pid))
	for _, link := range links {
		name, _ = os.Readlink(link)
		name = strings.TrimSuffix(name, " (deleted)")
		if path.Base(name) != file.FileName.String() {
			continue
		}

		if f, err = os.Open(link); err != nil {
			continue
		}
		if id, _ := libpf.FileIDFromExecutableReader(f); id == file.FileID {
			return f, name, nil
		}
		_ = f.Close()
	}
	return nil, "", cmp.Or(err, fs.ErrNotExist)
}

// readDebugFile reads a regular file in the file system of a process.
func (s *symbolizer) readDebugFile(pid int, name string) (symbolTable, error) {
	root, err := os.OpenRoot(fmt.Sprintf("/proc/%d/root", pid))
	if err != nil {
		return nil, err
	}
	defer root.Close()

	if info, err := root.Stat("." + name); err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	f, err := root.OpenFile("."+name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	parsed, err := elf.NewFile(f)
	if err != nil {
		return nil, err
	}
	return readSymbols(parsed, s.memory)
}
