package store

import (
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/deliver/queue"
)

func FuzzEntry(f *testing.F) {
	f.Add(uint8('t'), []byte("\n\x00"))
	f.Add(uint8('M'), []byte("\x02{}\n\x00"))
	f.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		e, err := decodeEntry(queue.Record{Kind: kind, Payload: payload})
		if err != nil {
			return
		}
		e.origin.RestoreForExporter(t.Context(), nil)
		if again, err := decodeEntry(e.encode(queue.Record{})); err != nil || fmt.Sprint(again) != fmt.Sprint(e) {
			t.Errorf("%v is read as %v: %v", e, again, err)
		}
	})
}
