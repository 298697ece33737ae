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

	"github.com/divvy-collector/divvy/vfs"
)

// numbers is a format of places that are numbers.
func numbers() SlotFormat[uint64, int64] {
	return SlotFormat[uint64, int64]{
		Encode: func(name uint64, place int64) []byte {
			return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, name), uint64(place))
		},
		Decode: func(b []byte) (uint64, int64, bool) {
			name, place := binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))
			return name, place, name != 0
		},
		Most: 1000, Age: func(place int64) int64 { return place },
	}
}

// open opens a file of numbers, which inherits nothing.
func open(t *testing.T, disk vfs.FS) *Slots[uint64, int64] {
	t.Helper()
	f, err := OpenSlots(disk, "dir", numbers(), func() (map[uint64]int64, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// all returns what a file knows.
func (f *Slots[K, P]) all() map[K]P {
	out := map[K]P{}
	for name, s := range f.known {
		out[name] = s.position
	}
	return out
}

// write makes a file on disk.
func write(t *testing.T, disk *vfs.Mem, name, text string) {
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

// The file is a map that survives the death of the process at any instant, and a power cut
// loses at most changes.
func TestSlotsAreAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	disk := vfs.NewMem()
	f := open(t, disk)
	twin, ever := map[uint64]int64{}, map[uint64]map[int64]bool{}
	for i := range int64(3000) {
		name, err := 1+r.Uint64N(30), error(nil)
		if r.IntN(4) == 0 {
			err = f.Drop(name)
			delete(twin, name)
		} else {
			err = f.Put(name, i+1)
			twin[name] = i + 1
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
		if diff := cmp.Diff(twin, open(t, disk.Crash()).all()); diff != "" {
			t.Fatal(diff)
		}
		for name, place := range open(t, disk.PowerCut(r)).all() {
			if !ever[name][place] {
				t.Fatalf("%d is at %d after a power cut, where it never was", name, place)
			}
		}
		f = open(t, disk)
	}
	if f.count > 31 {
		t.Errorf("%d slots for 30 logs", f.count)
	}
}

func TestOldestPositionMakesRoom(t *testing.T) {
	f := open(t, vfs.NewMem())
	f.format.Most = 3
	for i := range uint64(4) {
		if err := f.Put(i+1, int64(10+i%3)); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(map[uint64]int64{2: 11, 3: 12, 4: 10}, f.all()); diff != "" {
		t.Error(diff)
	}
}

func TestFullDiskChangesNoPosition(t *testing.T) {
	disk := vfs.NewMem()
	f := open(t, disk)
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

// A new file has what was inherited, whole or not at all; later that counts no more.
func TestPositionsAreInheritedOnce(t *testing.T) {
	disk := vfs.NewMem()
	write(t, disk, "dir/positions.new", strings.Repeat("unfinished", 100))
	if _, err := OpenSlots(disk, "dir", numbers(), func() (map[uint64]int64, error) { return nil, syscall.EIO }); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v", err)
	}
	for _, old := range []int64{1, 2} {
		f, err := OpenSlots(disk, "dir", numbers(), func() (map[uint64]int64, error) { return map[uint64]int64{7: old}, nil })
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(map[uint64]int64{7: 1}, f.all()); diff != "" {
			t.Error(diff)
		}
	}
}

func TestPositionsOfAlloy(t *testing.T) {
	f := func(text, want, wrong string) {
		t.Helper()
		disk := vfs.NewMem()
		write(t, disk, "dir/positions.yml", text)
		got := ""
		err := ImportAlloy(disk, "dir", func(path, position string) error {
			if position == "soon" {
				return errors.New("no time")
			}
			got += path + " " + position
			return nil
		})
		if got != want || wrong == "" && err != nil || wrong != "" && !strings.Contains(fmt.Sprint(err), wrong) {
			t.Errorf("got %q, %v; want %q, %q", got, err, want, wrong)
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

// Whatever the bytes, a file opens or says why, and takes new places.
func FuzzOpen(f *testing.F) {
	f.Add([]byte{}, "")
	f.Add((&Slots[uint64, int64]{format: numbers()}).encodeSlot(1, 9), "positions:\n  ? path: cursor-a\n    labels: x\n  : \"1\"\n")
	f.Fuzz(func(t *testing.T, slots []byte, alloy string) {
		disk := vfs.NewMem()
		write(t, disk, "dir/positions", string(slots))
		write(t, disk, "dir/positions.yml", alloy)
		file := open(t, disk)
		if err := file.Put(1, 5); err != nil {
			t.Fatal(err)
		}
		if got, _ := open(t, disk.Crash()).Get(1); got != 5 {
			t.Errorf("got %d", got)
		}
		_ = ImportAlloy(disk, "dir", func(string, string) error { return nil })
	})
}
