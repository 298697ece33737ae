package ebpf

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/pprof/profile"
	"github.com/prometheus/prometheus/model/labels"
)

func TestTargetsSelectAndLabelProcesses(t *testing.T) {
	list := []labels.Labels{
		labels.FromStrings(labelPID, "7", "service_name", "db", "__meta_x", "y", "env", "prod"),
		labels.FromStrings("__meta_kubernetes_pod_container_id", "containerd://abc", "__meta_kubernetes_namespace", "shop", "__meta_kubernetes_pod_container_name", "web"),
		labels.FromStrings("__address__", "a:80"),
	}
	f := func(includesAll bool, pid uint32, container, want string) {
		t.Helper()
		if got := fmt.Sprint(NewTargets(list, includesAll).findLabels(pid, container)); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(false, 7, "abc", `{__process_pid__="7", env="prod", service_name="db"} true`)
	f(false, 8, "abc", `{__container_id__="abc", service_name="ebpf/shop/web"} true`)
	f(false, 8, "", `{} false`)
	f(true, 8, "", `{service_name="ebpf/unspecified"} true`)
}

func TestWindowSumsEqualStacks(t *testing.T) {
	w := newWindow(time.Unix(100, 0), nil)
	for _, leaf := range []string{"a", "b", "a"} {
		w.addSample(sample{kind: profileType{"process_cpu", "cpu", "nanoseconds", 5}, value: 5, pid: "7", stack: []frame{{function: leaf}, {function: "main"}}})
	}
	list := w.encodeProfiles(time.Unix(115, 0))
	p, err := profile.ParseData(list[0].Raw)
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(list[0].Labels, time.Duration(p.DurationNanos), len(p.Location), p.Sample[0].Value, p.Sample[1].Value, p.Sample[0].Label)
	if want := `{__name__="process_cpu"} 15s 3 [10] [5] map[pid:[7]]`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestNamesAreDemangled(t *testing.T) {
	const name = "_ZN4shop3payIiEEvT_"
	for form, want := range map[string]string{"none": name, "simplified": "shop::pay", "templates": "shop::pay<int>", "full": "void shop::pay<int>(int)"} {
		if got := demangleName(name, form); got != want {
			t.Errorf("%s: got %s; want %s", form, got, want)
		}
	}
}

func TestAddressBetweenFunctionsHasNoName(t *testing.T) {
	for address, want := range map[uint64]string{9: "", 10: "a", 19: "a", 20: "", 30: "b", 40: ""} {
		if got := (symbolTable{{10, 20, "a"}, {30, 40, "b"}}).findName(address); got != want {
			t.Errorf("%d: got %q; want %q", address, got, want)
		}
	}
}

// encodeELF returns a file with one symbol table.
func encodeELF(entries, names []byte) []byte {
	const headerBytes = 4 * 64
	file, _ := binary.Append(nil, binary.LittleEndian, struct {
		Header   elf.Header64
		Sections [3]elf.Section64
	}{
		elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Version: 1, Shoff: 64, Shentsize: 64, Shnum: 3},
		[3]elf.Section64{
			1: {Type: uint32(elf.SHT_SYMTAB), Off: headerBytes, Size: uint64(len(entries)), Link: 2},
			2: {Type: uint32(elf.SHT_STRTAB), Off: uint64(headerBytes + len(entries)), Size: uint64(len(names))},
		},
	})
	return slices.Concat(file, entries, names)
}

func FuzzSymbolsMatchDebugELF(f *testing.F) {
	entries, _ := binary.Append(nil, binary.LittleEndian, elf.Sym64{Name: 1, Info: byte(elf.STT_FUNC), Value: 16, Size: 4})
	f.Add(entries, []byte("\x00main\x00"))
	f.Fuzz(func(t *testing.T, entries, names []byte) {
		file, err := elf.NewFile(bytes.NewReader(encodeELF(append(make([]byte, elf.Sym64Size), entries...), names)))
		if err != nil {
			t.Fatal(err)
		}
		table, _ := readSymbols(file, nil)
		want, _ := file.Symbols()
		for _, s := range want {
			isFunction := elf.ST_TYPE(s.Info) == elf.STT_FUNC && s.Size > 0 && s.Name != "" && len(s.Name) < maxNameBytes
			if isFunction && !slices.Contains(table, symbol{s.Value, s.Value + s.Size, s.Name}) {
				t.Errorf("%v lacks %v", table, s)
			}
		}
	})
}
