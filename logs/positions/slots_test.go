package positions

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

// numberFormat returns a format with numeric names and positions.
func numberFormat() SlotFormat[uint64, int64] {
	return SlotFormat[uint64, int64]{
		Encode: func(name uint64, position int64) []byte {
			return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, name), uint64(position))
		},
		Decode: func(b []byte) (uint64, int64, bool) {
			name, position := binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))
			return name, position, name != 0
		},
		Most: 1000, Age: func(position int64) int64 { return position },
	}
}

// openNumberSlots opens a file in numberFormat without inherited positions.
func openNumberSlots(t *testing.T, disk vfs.FS) *Slots[uint64, int64] {
	t.Helper()
	f, err := OpenSlots(disk, "dir", numberFormat(), func() (map[uint64]int64, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *Slots[K, P]) copyPositions() map[K]P {
	out := map[K]P{}
	for name, s := range f.known {
		out[name] = s.position
	}
	return out
}

func writeFile(t *testing.T, disk *vfs.Mem, name, text string) {
	t.Helper()
	if err := disk.MkdirAll("dir"); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Create(name, true)
	if err == nil {
		_, err = f.WriteAt([]byte(text), 0)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// The file behaves like a map that survives a kill at any time. A power cut may lose updates but
// never invents a position.
func TestSlotsAreAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	disk := vfs.NewMem()
	f := openNumberSlots(t, disk)
	model, ever := map[uint64]int64{}, map[uint64]map[int64]bool{}
	for i := range int64(3000) {
		name, err := 1+r.Uint64N(30), error(nil)
		if r.IntN(4) == 0 {
			err = f.Drop(name)
			delete(model, name)
		} else {
			err = f.Put(name, i+1)
			model[name] = i + 1
			if ever[name] == nil {
				ever[name] = map[int64]bool{}
			}
			ever[name][i+1] = true
		}
		if err != nil {
			t.Fatal(err)
		}
		if i%100 != 0 {
			continue
		}
		if diff := cmp.Diff(model, openNumberSlots(t, disk.Crash()).copyPositions()); diff != "" {
			t.Fatal(diff)
		}
		for name, position := range openNumberSlots(t, disk.PowerCut(r)).copyPositions() {
			if !ever[name][position] {
				t.Fatalf("%d is at %d after a power cut, where it never was", name, position)
			}
		}
		f = openNumberSlots(t, disk)
	}
	if f.count > 31 {
		t.Errorf("%d slots for 30 logs", f.count)
	}
}

func TestOldestPositionIsEvicted(t *testing.T) {
	f := openNumberSlots(t, vfs.NewMem())
	f.format.Most = 3
	for i := range uint64(4) {
		if err := f.Put(i+1, int64(10+i%3)); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(map[uint64]int64{2: 11, 3: 12, 4: 10}, f.copyPositions()); diff != "" {
		t.Error(diff)
	}
}

func TestFullDiskChangesNoPosition(t *testing.T) {
	disk := vfs.NewMem()
	f := openNumberSlots(t, disk)
	disk.Intercept(func(op vfs.Op) error {
		if op.Kind == vfs.Write {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := f.Put(1, 1); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v", err)
	}
	disk.Intercept(nil)
	if err := f.Put(2, 2); err != nil || f.count != 1 || f.Len() != 1 {
		t.Errorf("%v, %d slots", err, f.count)
	}
}

// A new file is created atomically with the inherited positions. An existing file ignores them.
func TestPositionsAreInheritedOnce(t *testing.T) {
	disk := vfs.NewMem()
	writeFile(t, disk, "dir/positions.new", strings.Repeat("unfinished", 100))
	if _, err := OpenSlots(disk, "dir", numberFormat(), func() (map[uint64]int64, error) { return nil, syscall.EIO }); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v", err)
	}
	for _, old := range []int64{1, 2} {
		f, err := OpenSlots(disk, "dir", numberFormat(), func() (map[uint64]int64, error) { return map[uint64]int64{7: old}, nil })
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(map[uint64]int64{7: 1}, f.copyPositions()); diff != "" {
			t.Error(diff)
		}
	}
}

func TestDamageCostsOnlyTheDamagedPositionsOfAlloy(t *testing.T) {
	f := func(text string) {
		t.Helper()
		disk := vfs.NewMem()
		writeFile(t, disk, AlloyName, text)
		entries, err := ReadAlloy(disk, AlloyName)

		got := map[string]string{}
		for _, e := range entries {
			got[e.Path] = e.Value
		}
		if err == nil || fmt.Sprint(got) != "map[/a:1 /c:3]" {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}

	const a, c = "  ? path: /a\n    labels: '{}'\n  : \"1\"\n", "  ? path: /c\n    labels: '{}'\n  : \"3\"\n"
	f("positions:\n" + a + "  ? path: /b\x00\n    labels: '{}'\n  : \"2\"\n" + c)
	f("positions:\n" + a + "  ? path: /b\n    labels: '{\n" + c)
	f("positions:\n" + a + c + "  ? path: /b\n    labels: '{}'\n  : \"2")
	f("posit\xffons:\n  /a: \"1\"\n  /b: \"2\n  /c: \"3\"\n")
}

func TestPositionsOfAlloy(t *testing.T) {
	f := func(text, want, wantErr string) {
		t.Helper()
		disk := vfs.NewMem()
		writeFile(t, disk, "dir/positions.yml", text)
		got := ""
		err := ImportAlloy(disk, "dir", func(path, position string) error {
			if position == "soon" {
				return errors.New("no time")
			}
			got += path + " " + position
			return nil
		})
		if got != want || (wantErr == "" && err != nil) || (wantErr != "" && !strings.Contains(fmt.Sprint(err), wantErr)) {
			t.Errorf("got %q, %v; want %q, %q", got, err, want, wantErr)
		}
	}
	f("positions:\n  ? path: cursor-a\n    labels: '{a=\"b\"}'\n  : \"17\"\n", "cursor-a 17", "")
	f("", "", "")
	f("positions: [", "", "repair dir/positions.yml")
	f("positions:\n  ? path: cursor-a\n    labels: ''\n  : \"soon\"\n", "", "no time: repair dir/positions.yml")
	if err := ImportAlloy(vfs.NewMem(), "dir", nil); err != nil {
		t.Errorf("without a file: %v", err)
	}
}

// A file with arbitrary content opens and stores new positions.
func FuzzOpen(f *testing.F) {
	f.Add([]byte{}, "")
	f.Add((&Slots[uint64, int64]{format: numberFormat()}).encodeSlot(1, 9), "positions:\n  ? path: cursor-a\n    labels: x\n  : \"1\"\n")
	f.Fuzz(func(t *testing.T, slots []byte, alloy string) {
		disk := vfs.NewMem()
		writeFile(t, disk, "dir/positions", string(slots))
		writeFile(t, disk, "dir/positions.yml", alloy)
		file := openNumberSlots(t, disk)
		if err := file.Put(1, 5); err != nil {
			t.Fatal(err)
		}
		if got, _ := openNumberSlots(t, disk.Crash()).Get(1); got != 5 {
			t.Errorf("got %d", got)
		}
		_ = ImportAlloy(disk, "dir", func(string, string) error { return nil })
	})
}
