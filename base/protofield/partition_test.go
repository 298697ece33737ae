package protofield

import (
	"bytes"
	"slices"
	"testing"
)

func encodeFields(contents ...string) (message []byte) {
	for _, content := range contents {
		message = Append(message, 1, []byte(content))
	}
	return message
}

func TestPartitionKeepsTheOrderOfFields(t *testing.T) {
	var buffer []byte
	got, err := Partition(&buffer, encodeFields("a", "bb", "", "dddd"), []int{1, 0, 1, 1}, 2)

	want := [][]byte{encodeFields("bb"), encodeFields("a", "", "dddd")}
	if err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestPartitionNeedsATargetForEachField(t *testing.T) {
	for _, targets := range [][]int{{0}, {0, 0, 0}} {
		if got, err := Partition(new([]byte), encodeFields("a", "b"), targets, 1); err == nil {
			t.Errorf("%d targets for 2 fields give %q", len(targets), got)
		}
	}
}
