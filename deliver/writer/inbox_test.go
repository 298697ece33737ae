package writer

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

func TestRepeatedLastFragmentStoresABatchAfterAnError(t *testing.T) {
	errDisk := errors.New("the disk is busy")
	in := inbox{store: func(context.Context, header, []queue.Record) error { return errDisk }}
	data := encodeRecords([]queue.Record{{Items: 1, Payload: []byte("a record in two fragments")}})
	half := len(data) / 2
	receive := func(from, to int) error {
		return in.receiveFragment(t.Context(), header{Batch: 1, Offset: from, Total: len(data)}, data[from:to])
	}

	if err := receive(0, half); err != nil {
		t.Fatal(err)
	}
	if err := receive(half, len(data)); !errors.Is(err, errDisk) {
		t.Fatalf("the first attempt returns %v", err)
	}

	var stored []byte
	in.store = func(_ context.Context, _ header, recs []queue.Record) error {
		stored = encodeRecords(recs)
		return nil
	}
	if err := receive(half, len(data)); err != nil || !bytes.Equal(stored, data) {
		t.Errorf("the second attempt stores %q and returns %v", stored, err)
	}
}

func TestAFailedSyncDoesNotAppendABatchTwice(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.start("a", nil)
		b := f.start("b", nil)
		f.startOutage()
		if err := f.write(t.Context(), "a", "/0"); err != nil {
			t.Fatal(err)
		}

		var hasWritten atomic.Bool
		b.disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write && strings.HasSuffix(op.Name, ".log") {
				hasWritten.Store(true)
			}
			if op.Kind == vfs.Sync && hasWritten.Load() {
				return syscall.EIO
			}
			return nil
		})
		f.stop("a")
		f.wait(time.Second)

		if got := b.status().Backlog; got != 1 || !hasWritten.Load() {
			t.Errorf("the peer has %d copies of the sample; a sync has failed: %t", got, hasWritten.Load())
		}
	})
}

func TestTenantsWithTheSameHashDoNotWaitForEachOther(t *testing.T) {
	const denied, recovering = "team-49723", "team-80531"
	if hashTenantName(denied) != hashTenantName(recovering) {
		t.Fatal("the hashes differ")
	}

	for _, restarts := range []bool{false, true} {
		runFleet(t, func(t *testing.T, f *fleet) {
			deny := func(tenants ...string) {
				f.setFault(func(_, _, tenant string) deliver.Answer {
					if slices.Contains(tenants, tenant) {
						return deliver.Answer{Outcome: deliver.Barred, Text: "no such tenant"}
					}
					return deliver.Answer{}
				})
			}

			f.start("a", nil)
			b := f.start("b", nil)
			deny(denied, recovering)
			for _, tenant := range []string{"good", denied, recovering} {
				if err := f.write(t.Context(), "a", tenant+"/0"); err != nil {
					t.Fatal(err)
				}
				f.wait(10 * time.Second)
			}
			f.stop("a")
			if restarts {
				b = f.start("b", f.kill("b"))
			}

			deny(denied)
			f.wait(time.Minute)
			queues := b.Handlers()[0].ListTenantQueues(time.Now())
			if f.countMissing(recovering) > 0 || queues[recovering].Backlog != 0 || queues[denied].Backlog != 1 {
				t.Errorf("restart %t: %d samples are missing; queues: %+v", restarts, f.countMissing(recovering), queues)
			}
		})
	}
}
