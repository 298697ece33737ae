package aggregate

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// removeHandover makes the next process of a stopped node start new runs.
func (f *fleet) removeHandover(name string) {
	f.t.Helper()
	f.must(f.disks[name].Remove(filepath.Join(f.dir, "handover")))
}

func TestACleanStopContinuesItsRuns(t *testing.T) {
	for _, downtime := range []time.Duration{0, 11 * time.Second, 3 * time.Minute} {
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			f.addEach(a, "c_total/x", 0, 1)
			for _, v := range []float64{10, 20} {
				a.stop()
				f.wait(downtime)
				a = f.start("a")
				f.addEach(a, "c_total/x", v, v, v)
			}
			f.check("c_total", "run: 0 1 10 20")
		})
	}
}

// The first process leaves a total of 1, and the second raises it to 50. The pod has restarted when
// the third begins with the files of the first, so the same run would fall.
func TestARestoredBackupDoesNotContinueARun(t *testing.T) {
	testenv.RequireLinux(t, "the birth times of files")
	copyFile := func(from, to string) error {
		data, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		return os.WriteFile(to, data, 0o600)
	}

	for _, backUp := range []func(from, to string) error{copyFile, os.Link} {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.disks["a"] = vfs.OS()
			f.dir = t.TempDir()
			a := f.startAlone()
			f.addEach(a, "c_total/x", 0, 1)
			a.stop()

			backup := t.TempDir()
			for _, name := range []string{"state", "handover"} {
				f.must(backUp(filepath.Join(f.dir, name), filepath.Join(backup, name)))
			}

			a = f.start("a")
			f.addEach(a, "c_total/x", 50)
			a.stop()

			f.must(os.RemoveAll(f.dir))
			f.must(os.Rename(backup, f.dir))
			f.addEach(f.start("a"), "c_total/x", 3, 3, 3)
			f.check("c_total", "run: 0 1 50 stale; run: 0 2")
		})
	}
}

func TestAnotherNodeDoesNotContinueTheRunsOfADisk(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "c_total/x", 0, 1)
		a.stop()

		f.disks["b"] = f.disks["a"]
		f.serve("b")
		f.addEach(f.start("b"), "c_total/x", 3, 3, 3)
		f.check("c_total", "run: 0 1 stale; run: 0 2")
	})
}

func TestACrashAfterARestartStartsANewRun(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "c_total/x", 0, 1)
		a.stop()

		a = f.start("a")
		f.addEach(a, "c_total/x", 5)
		f.disks["a"] = f.disks["a"].(*vfs.Mem).Crash()
		a.stop()

		f.addEach(f.start("a"), "c_total/x", 7, 7, 7)
		f.check("c_total", "run: 0 1 5 stale; run: 0 2")
	})
}

func TestOutputsWithEqualLabelsMatch(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "requests_total/x", 0, 1)

		b := f.start("b")
		f.serve("a", "b")
		for i := range 10 {
			f.addEach(b, fmt.Sprintf("errors%d_total/y", i), 0)
		}

		series := map[string]bool{}
		runs := map[string]bool{}
		for _, p := range f.out.Points() {
			series[p.Series] = true
			runs[runName.FindString(p.Series)] = true
		}
		if len(series) != 11 || len(runs) != 1 {
			t.Errorf("%d outputs have %d runs; want 11 and 1", len(series), len(runs))
		}
	})
}

func TestAnOutputThatReturnsContinuesItsTotal(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "c_total/x", 0, 50)
		f.wait(70 * time.Minute) // until the baselines have expired
		if groups := a.Status().Groups; groups != 0 {
			t.Errorf("the status has %d outputs; want none", groups)
		}

		b := f.start("b")
		f.serve("b")
		f.add(b, "c_total/y", 0)
		f.wait(time.Second)
		f.addEach(b, "c_total/y", 3)
		f.check("c_total", "run: 0 50 stale 50 53")
	})
}

func TestANewRunForgetsManyEndedOutputs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		for _, v := range []float64{0, 50} {
			for i := range 600 {
				f.add(a, fmt.Sprintf("m%d_total/x", i), v)
			}
			f.wait(testInterval)
		}
		f.wait(70 * time.Minute) // until the baselines have expired

		f.addEach(a, "m0_total/y", 0, 3)
		f.check("m0_total", "run: 0 3; run: 0 50 stale")
	})
}

func TestJitterOfAScrapeAtTheDelayLeavesIncreasesEven(t *testing.T) {
	runFleet(t, func(_ *testing.T, f *fleet) {
		a := f.startAlone()
		slot := time.Now().Truncate(testInterval).Add(2*testInterval - testDelay)
		for i, jitter := range []time.Duration{0, 0, 3 * time.Millisecond, 0} {
			f.wait(time.Until(slot.Add(jitter)))
			f.add(a, "c_total/x", float64(10*i))
			slot = slot.Add(testInterval)
		}

		f.wait(2 * testInterval)
		f.check("c_total", "run: 0 10 20 30")
	})
}
