package receive

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestUnsentMetadataExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFamilyTable()
		f.storeMetadata("ended", []telemetry.Metadata{{Family: "m"}})
		for range 7 {
			f.storeMetadata("active", []telemetry.Metadata{{Family: "m"}})
			time.Sleep(7 * time.Hour)
		}

		if ended, active := f.lookup("ended", "m"), f.lookup("active", "m"); ended != nil || active == nil {
			t.Errorf("got %v and %v; want only the metadata of the active tenant", ended, active)
		}
	})
}
