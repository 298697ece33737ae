package order

import (
	"bytes"
	"slices"
	"testing"
)

func FuzzBundle(f *testing.F) {
	message := Message{Queue: "a"}.Encode()
	f.Add(message)
	f.Add([]byte{})
	f.Add(AppendToBundle(AppendToBundle(nil, message), message))
	f.Add(AppendToBundle(nil, message)[:4])

	f.Fuzz(func(t *testing.T, data []byte) {
		messages := SplitBundle(data)

		var bundle []byte
		for _, m := range messages {
			bundle = AppendToBundle(bundle, m)
		}
		if again := SplitBundle(bundle); !slices.EqualFunc(again, messages, bytes.Equal) {
			t.Errorf("%q becomes %q", messages, again)
		}
	})
}
