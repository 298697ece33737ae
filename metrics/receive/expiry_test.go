package receive

import (
	"fmt"
	"strings"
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

func TestLongHelpTextsAreForgotten(t *testing.T) {
	f := newFamilyTable()
	for _, help := range []string{"short", strings.Repeat("x", 1<<20)} {
		for i := range 1000 {
			f.storeMetadata("", []telemetry.Metadata{{Family: fmt.Sprint("m", i), Help: help}})
		}
	}

	kept := 0
	for _, md := range f.byName {
		kept += len(md.Help)
	}
	if kept > 2*maxFamilyBytes || f.lookup("", "m999") == nil {
		t.Errorf("%d bytes of help in %d families", kept, len(f.byName))
	}
}
