package pyroscope

import (
	"bytes"
	"errors"
	"testing"

	"github.com/divvy-collector/divvy/base/protofield"
)

func TestEchoDoesNotParseProfileOfManyEmptyMessages(t *testing.T) {
	samples := bytes.Repeat([]byte("\x12\x00"), 1<<20)
	lines := protofield.Append(nil, 4, bytes.Repeat([]byte("\x22\x00"), 1<<20))

	for _, raw := range [][]byte{samples, lines} {
		if _, err := summariseProfile(raw); !errors.Is(err, errTooLarge) {
			t.Errorf("%.4q: the error is %v", raw, err)
		}
	}
}
