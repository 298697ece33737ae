package ebpf

import (
	"cmp"
	"debug/elf"
	"fmt"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/ianlancetaylor/demangle"

	"github.com/divvy-collector/divvy/base/memory"
)

// A symbolTable holds the functions of an ELF file, sorted by address.
type symbolTable []symbol

type symbol struct {
	start, end uint64
	name       string
}

// findName returns the function at an address of the file, or "".
func (t symbolTable) findName(address uint64) string {
	i := sort.Search(len(t), func(i int) bool { return t[i].start > address })
	if i > 0 && address < t[i-1].end {
		return t[i-1].name
	}
	return ""
}

func (t symbolTable) countBytes() int {
	n := 32 * cap(t)
	for _, s := range t {
		n += len(s.name)
	}
	return n
}

// maxSectionBytes bounds a table of symbols or names. Any process can map a crafted file.
const maxSectionBytes = 128 << 20

// readSymbols returns the functions in .symtab, or else in .dynsym.
func readSymbols(f *elf.File, account *memory.Account) (table symbolTable, err error) {
	section := cmp.Or(f.SectionByType(elf.SHT_SYMTAB), f.SectionByType(elf.SHT_DYNSYM))
	if section == nil || f.Class != elf.ELFCLASS64 || int(section.Link) >= len(f.Sections) {
		return nil, nil
	}

	nameSection := f.Sections[section.Link]
	if max(section.Size, nameSection.Size) > maxSectionBytes {
		return nil, fmt.Errorf("the symbol table has more than %d MiB", maxSectionBytes>>20)
	}
	if err := account.Charge(int(3*section.Size + 2*nameSection.Size)); err != nil {
		return nil, err
	}

	entries, err := section.Data()
	if err != nil {
		return nil, err
	}
	nameBytes, err := nameSection.Data()

	// File.Symbols would copy each name, and entries can share one.
	// | name: 4 | type and binding: 1 | visibility: 1 | section: 2 | address: 8 | size: 8 |
	for names := string(nameBytes); len(entries) >= elf.Sym64Size; entries = entries[elf.Sym64Size:] {
		offset := int(f.ByteOrder.Uint32(entries))
		start := f.ByteOrder.Uint64(entries[8:])
		size := f.ByteOrder.Uint64(entries[16:])
		if elf.ST_TYPE(entries[4]) == elf.STT_FUNC && size > 0 && offset < len(names) {
			name, _, _ := strings.Cut(names[offset:min(offset+maxNameBytes, len(names))], "\x00")
			table = append(table, symbol{start, start + size, name})
		}
	}

	// The shortest alias comes last and wins: malloc, not __libc_malloc.
	slices.SortFunc(table, func(a, b symbol) int {
		return cmp.Or(cmp.Compare(a.start, b.start), len(b.name)-len(a.name))
	})
	return table, err
}

const maxNameBytes = 4096

// listDebugFiles returns the paths at which GDB looks for the symbols of a stripped file.
func listDebugFiles(f *elf.File, name, buildID string) (paths []string) {
	if len(buildID) > 2 {
		paths = append(paths, "/usr/lib/debug/.build-id/"+buildID[:2]+"/"+buildID[2:]+".debug")
	}

	if s := f.Section(".gnu_debuglink"); s != nil && s.Size <= maxNameBytes {
		content, _ := s.Data()
		link, _, _ := strings.Cut(string(content), "\x00")
		dir := path.Dir(name)
		paths = append(paths,
			path.Join(dir, link),
			path.Join(dir, ".debug", link),
			path.Join("/usr/lib/debug", dir, link))
	}
	return slices.DeleteFunc(paths, func(p string) bool { return p == name })
}

// demangleName returns the name of a function of C++ or Rust in one of the forms of Settings.Demangle.
func demangleName(name, form string) string {
	options := []demangle.Option{demangle.MaxLength(12), demangle.NoClones} // 2¹² bytes
	switch form {
	case "simplified":
		options = append(options, demangle.NoParams, demangle.NoEnclosingParams, demangle.NoTemplateParams)
	case "templates":
		options = append(options, demangle.NoParams, demangle.NoEnclosingParams)
	case "full":
	default:
		return name
	}
	return demangle.Filter(name, options...)
}
