package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// mountStorage mounts a tmpfs at d.storage. It requires root.
func (d *divvy) mountStorage(options string) {
	d.fx.t.Helper()
	if os.Getuid() != 0 {
		d.fx.t.Skip("only root mounts file systems")
	}
	if err := os.MkdirAll(d.storage, 0o755); err != nil {
		d.fx.t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", options, "tmpfs", d.storage).CombinedOutput(); err != nil {
		d.fx.t.Skipf("mount: %v: %s", err, out)
	}
	d.fx.t.Cleanup(func() {
		if out, err := exec.Command("umount", "--lazy", d.storage).CombinedOutput(); err != nil {
			d.fx.t.Errorf("umount: %v: %s", err, out)
		}
	})
}

// If the disk is full from the start, samples are buffered in memory, even during a short outage.
func TestFullDiskLosesNothingWhileMemoryLasts(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 100})
	d := fx.newDivvy()
	d.mountStorage("size=256k")
	ballast := make([]byte, 1<<20)
	if err := os.WriteFile(filepath.Join(d.storage, "ballast"), ballast, 0o644); err == nil {
		t.Fatal("the disk is not full")
	}
	d.start()
	fx.awaitReceived(20)
	fx.stopReceiver()
	fx.awaitScrapes(50)
	fx.startReceiver()
	fx.awaitScrapes(20)
	d.stop()
	fx.checkComplete(90)
	if !strings.Contains(d.readLogTail(), "no space left") {
		t.Error("the log does not say that the disk is full")
	}
}

// No sample is lost when the disk fills up during an outage.
func TestDiskThatFillsUpLosesNothingWhileMemoryLasts(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 1000})
	d := fx.newDivvy()
	d.mountStorage("size=1m")
	d.start()
	fx.awaitReceived(10)
	fx.stopReceiver()
	fx.waitUntil(60e9, "the disk is full", func() bool { return strings.Contains(d.readLogTail(), "no space left") })
	fx.awaitScrapes(50)
	fx.startReceiver()
	fx.awaitScrapes(50)
	d.stop()
	fx.checkComplete(100)
}

// With read-only storage, divvy logs the problem and still delivers.
func TestReadOnlyStorageDelivers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 100})
	d := fx.newDivvy()
	d.mountStorage("size=1m,ro")
	d.start()
	fx.awaitScrapes(50)
	d.stop()
	fx.checkComplete(50)
	if !strings.Contains(d.readLogTail(), "read-only") {
		t.Error("the log does not say that the storage is read-only")
	}
}

// A second process on the same storage exits at once and logs the reason. The first is unaffected.
func TestStorageIsNotShared(t *testing.T) {
	t.Parallel()
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 5, Series: 50})
	other := fx.newDivvy()
	other.storage = d.storage
	other.addr = fx.host + ":22346"
	other.launch()
	if code := other.awaitExit(10e9); code == 0 {
		t.Error("the second process exited with code 0")
	}
	if log := other.readLogTail(); !strings.Contains(log, d.storage) || !strings.Contains(log, "another") {
		t.Errorf("the second process logged: %s", log)
	}
	fx.awaitScrapes(10)
	d.stop()
	fx.checkComplete(10)
}

// Overwriting bytes in the queue loses only the records that contain them.
func TestDamagedQueueLosesOnlyDamagedRecords(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 100})
	fx.stopReceiver()
	d := fx.newDivvy()
	d.start()
	fx.awaitScrapes(100)
	d.kill()
	name, size := findLargestFile(t, d.storage)
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt([]byte("overwritten by hand"), size/2); err != nil {
		t.Fatal(err)
	}
	file.Close()
	fx.startReceiver()
	d.start()
	fx.awaitScrapes(20)
	d.stop()

	lost, _ := fx.findLostScrapes(time.Now())
	t.Logf("%d of %d scrapes lost", len(lost), fx.fleet.Answered())
	// One record holds 250 ms of one lane's scrapes; the kill loses as much again.
	if len(lost) == 0 || len(lost) > 25 {
		t.Errorf("%d scrapes were lost by one damaged record and a kill: %s", len(lost), describeScrapes(lost))
	}
	if n := fx.receiver.Report().OutOfOrder; n > 0 {
		t.Errorf("%d scrapes arrived out of order", n)
	}
	if !strings.Contains(d.readLogTail(), "damage") {
		t.Error("divvy does not log the damage")
	}
	if st, err := os.Stat(strings.TrimSuffix(name, ".log") + ".damaged"); err != nil || st.Size() != size {
		t.Errorf("the damaged file was not kept as it was: %v", err)
	}
}
