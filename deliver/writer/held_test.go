package writer

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// hold saves the next sample of a series in the held file of a node.
func (f *fleet) hold(name, series string) {
	f.t.Helper()
	f.mu.Lock()
	n, payload := f.nodes[name], fmt.Appendf(nil, "%s %d ", series, f.written[series])
	f.written[series]++
	f.mu.Unlock()
	if err := n.Handlers()[0].SaveHeld([]queue.Record{{Kind: 1, Lanes: 1, Items: 1, Payload: payload}}); err != nil {
		f.t.Fatal(err)
	}
}

// A series moves from a to b, which is killed during its hold, and then on to c.
func TestHeldRecordsKeepTheirPlaceInTheOrderAfterAKill(t *testing.T) {
	for _, first := range []string{"a", "b", "c"} {
		t.Run(first, func(t *testing.T) {
			runFleet(t, func(t *testing.T, f *fleet) {
				write := func(name string) {
					if err := f.write(t.Context(), name, "/moved"); err != nil {
						t.Fatal(err)
					}
					f.wait(time.Second)
				}
				f.startInOutage("a", "c")
				write("a")
				f.start("b", nil)
				f.hold("b", "/moved")
				f.wait(time.Second)
				disk := f.kill("b")
				write("c")
				f.start("b", disk)
				f.scrape(15 * time.Second)
				f.setFault(func(node, _, _ string) deliver.Answer {
					if node == first {
						return deliver.Answer{}
					}
					return unavailable
				})
				f.wait(5 * time.Second)
				f.setFault(nil)
				f.scrape(time.Minute)
				f.checkComplete()
			})
		})
	}
}

func writeFile(t *testing.T, disk vfs.FS, name, content string) {
	t.Helper()
	if err := errors.Join(disk.MkdirAll("data"), atomicfile.WriteUnsynced(disk, name, []byte(content))); err != nil {
		t.Fatal(err)
	}
}

func TestHeldFormatIsStable(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		disk := vfs.NewMem()
		writeFile(t, disk, "data/out.held", "\x01\x02\x00\x02\x02\x00\x00\x02\x00\x08/x 7")
		f.start("a", disk)
		f.wait(time.Minute)
		f.mu.Lock()
		defer f.mu.Unlock()
		if got := f.stored["/x"]; !slices.Equal(got, []int{7}) {
			t.Errorf("the receiver has %v; want the sample 7", got)
		}
	})
}

func TestDamagedHeldFileIsKeptAndDelaysNothing(t *testing.T) {
	for _, content := range []string{"\x09", "\x01\x02\x00"} {
		runFleet(t, func(t *testing.T, f *fleet) {
			disk := vfs.NewMem()
			writeFile(t, disk, "data/out.held", content)
			f.start("a", disk)
			f.scrape(10 * time.Second)
			f.checkComplete()
			if names, _ := disk.List("data"); !slices.Contains(names, "out.held.damaged") {
				t.Errorf("%q: the directory has %q", content, names)
			}
		})
	}
}
