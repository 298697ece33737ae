package writer

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestNewURLIsUsedAtOnceWhileTheOldReceiverHangs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		n := f.start("a", nil)
		n.configure(t, testConfig{url: "http://hangs"})
		f.scrape(10 * time.Second)
		n.configure(t, testConfig{url: "http://receiver"})
		start := time.Now()
		if err := f.write(t.Context(), "a", "/0"); err != nil || time.Since(start) > 0 {
			t.Errorf("append after the reload: %v after %s", err, time.Since(start))
		}
		f.wait(time.Second)
		f.checkComplete()
		if n.status().URL != "http://receiver" {
			t.Errorf("the status has the URL %s", n.status().URL)
		}
	})
}

func TestHundredsOfRejectedTenantsDelayNoOtherAndLoseNothing(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		n := f.start("a", nil)
		f.setFault(func(_, _, tenant string) deliver.Answer {
			if strings.HasPrefix(tenant, "bad") {
				return deliver.Answer{Outcome: deliver.Barred, Text: "no such tenant"}
			}
			return deliver.Answer{}
		})
		for range 3 {
			for i := range 300 {
				if err := f.write(t.Context(), "a", fmt.Sprint("bad", i, "/0")); err != nil {
					t.Fatal(err)
				}
			}
			if err := f.write(t.Context(), "a", "good/0"); err != nil {
				t.Fatal(err)
			}
			f.wait(10 * time.Second)
			if f.countMissing("good") > 0 {
				t.Fatal("the admitted tenant waits")
			}
		}
		if _, err := n.Health(); err == nil || n.status().Lag < 30*time.Second || n.status().Backlog+n.status().Apart < 899 {
			t.Errorf("health %v, status %+v", err, n.status())
		}
		disk := f.kill("a")
		f.start("a", disk)
		f.setFault(nil)
		f.wait(3 * time.Minute)
		if left, _ := disk.List("data/out.tenants"); f.countMissing("") > 0 || len(left) > 0 {
			t.Errorf("%d samples are missing, and %d tenants' files are left", f.countMissing(""), len(left))
		}
	})
}

func TestDelayIsTheTimeInTheQueueWhateverTheTimestamps(t *testing.T) {
	for _, age := range []time.Duration{2 * time.Hour, -2 * time.Hour} {
		runFleet(t, func(t *testing.T, f *fleet) {
			n := f.start("a", nil)
			f.startOutage()
			check := func(when string, from, to time.Duration) {
				t.Helper()
				if got := n.status().Delay(); got < from || got > to {
					t.Errorf("age %s, %s: the delay is %s; want %s to %s", age, when, got, from, to)
				}
			}

			at := time.Now().Add(-age).UnixMilli()
			rec := queue.Record{Kind: 1, Lanes: 1, Items: 1, MinTime: at, MaxTime: at, Payload: []byte("/0 0")}
			if err := n.Handlers()[0].Append(t.Context(), rec); err != nil {
				t.Fatal(err)
			}
			check("at once", 0, time.Millisecond)
			if got := n.status().Lag; got != max(0, age) {
				t.Errorf("age %s: the lag is %s", age, got)
			}

			f.wait(time.Minute)
			check("in an outage", time.Minute, time.Minute)

			n = f.start("a", f.kill("a"))
			check("after a restart", time.Minute, 2*time.Minute)

			f.setFault(nil)
			f.wait(time.Minute)
			check("after the outage", 0, 0)
		})
	}
}

func TestOneBudgetCoversAllQueues(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		const budget = 2 << 20
		n := f.start("a", nil)
		n.configure(t, testConfig{url: "http://receiver", maxBytes: budget})
		f.padding = 5000
		f.setFault(func(_, _, _ string) deliver.Answer { return deliver.Answer{Outcome: deliver.Barred} })
		for i := range 2000 {
			if err := f.write(t.Context(), "a", fmt.Sprint("t", i%20, "/0")); err != nil {
				t.Fatal(err)
			}
			f.wait(30 * time.Millisecond)
		}
		f.wait(2 * time.Second)
		s, onDisk := n.status(), n.Handlers()[0].Stats().DiskBytes
		if onDisk > budget || s.Backlog+s.Dropped[deliver.FullReason] != 2000 {
			t.Errorf("%d bytes on disk, %d samples queued and %v dropped; want at most %d bytes and 2000 samples", onDisk, s.Backlog, s.Dropped, budget)
		}
	})
}

func TestSenderKeepsItsDataWhileDiskAndReceiverFail(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		n := f.start("a", nil)
		n.disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write {
				return errors.New("no space left")
			}
			return nil
		})
		ctx := telemetry.WithSender(t.Context())
		if err := f.write(ctx, "a", "/0"); err != nil {
			t.Errorf("with a healthy receiver: %v", err)
		}
		f.checkComplete()
		f.startOutage()
		if err := f.write(ctx, "a", "/0"); err == nil || n.status().Backlog > 0 {
			t.Errorf("in an outage: %v, and %d samples in memory", err, n.status().Backlog)
		}
		if err := f.write(t.Context(), "a", "/0"); err != nil {
			t.Errorf("a source that cannot retry: %v", err)
		}
		f.setFault(nil)
		f.wait(time.Minute)
		f.checkComplete()
	})
}

func TestMarkersKeepAnyName(t *testing.T) {
	for _, name := range []string{"", "a", "a.b", "../x", "12:34", "a b/c%2E", ".tenant"} {
		if got, ok := parseTenantMarker(formatTenantMarker(name)); got != name || !ok {
			t.Errorf("the tenant %q becomes %q", name, got)
		}
		if id, got, ok := parseGuestMarker(formatGuestMarker("ID", name)); id != "ID" || got != name || !ok {
			t.Errorf("the node %q becomes %q", name, got)
		}
	}
	if _, ok := parseTenantMarker("0000000001.log"); ok {
		t.Error("any file marks a tenant")
	}
}

func TestDestinationDependsOnTheTenantAndNotOnSecrets(t *testing.T) {
	hash := func(name, value string) string { return HashDestination("http://a", map[string]string{name: value}) }
	if hash("X-Scope-OrgID", "a") == hash("X-Scope-OrgID", "b") || hash("THANOS-TENANT", "a") == hash("THANOS-TENANT", "b") {
		t.Error("two tenants are one destination")
	}
	if hash("Authorization", "old") != hash("Authorization", "new") {
		t.Error("a new token is another destination")
	}
}

// The first version of the format wrote these bytes.
func TestTransferFormatIsStable(t *testing.T) {
	const request = "\x01o" + `{"queue":"out","destination":"d","stream":"ABCDEFGHIJKL","origin":"a","sent":5,"batch":1,"offset":0,"total":12}` +
		"\x02\x04\x06\x08\x0a\x0c\x0e\x10\x06abc"
	h := header{Queue: "out", Destination: "d", Stream: "ABCDEFGHIJKL", Origin: "a", Sent: 5, Batch: 1, Total: 12}
	recs := []queue.Record{{Kind: 1, Lane: 2, Lanes: 3, Items: 4, MinTime: 5, MaxTime: 6, Written: 7, Barrier: 8, Payload: []byte("abc")}}
	if got := encodeRequest(h, encodeRecords(recs)); string(got) != request {
		t.Errorf("encoded %q", got)
	}
	gotHeader, fragment, err := decodeRequest([]byte(request))
	got, _ := decodeRecords(fragment)
	if err != nil || gotHeader != h || !reflect.DeepEqual(got, recs) {
		t.Errorf("decoded %+v, %+v, %v", gotHeader, got, err)
	}
}

func FuzzDecodeTransfer(f *testing.F) {
	f.Add(encodeRequest(header{Stream: "ABCDEFGHIJKL", Total: 100}, encodeRecords([]queue.Record{{Payload: []byte("a")}})))
	f.Fuzz(func(t *testing.T, request []byte) {
		h, fragment, err := decodeRequest(request)
		if err != nil {
			return
		}
		if strings.ContainsAny(h.Stream, "/. ") || h.Offset+len(fragment) > h.Total {
			t.Errorf("accepted %+v with %d bytes", h, len(fragment))
		}
		if recs, err := decodeRecords(fragment); err == nil {
			if again, err := decodeRecords(encodeRecords(recs)); err != nil || !reflect.DeepEqual(again, recs) {
				t.Errorf("%+v is read as %+v: %v", recs, again, err)
			}
		}
	})
}
