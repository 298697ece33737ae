package node

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestOnlyAResponseProvesThatANodeLacksAComponent(t *testing.T) {
	f := func(response []byte, err error, want string) {
		t.Helper()
		content, err := decodeComponentResponse(response, err)

		got := string(content)
		switch {
		case errors.Is(err, component.ErrNoComponent):
			got = "missing"
		case err != nil:
			got = "failed"
		}
		if got != want {
			t.Errorf("got %q with the error %v; want %q", got, err, want)
		}
	}

	f(nil, fmt.Errorf("ask b: %w", member.ErrUnknownKind), "missing")
	f([]byte{componentIsMissing}, nil, "missing")
	f(nil, context.DeadlineExceeded, "failed")
	f(nil, nil, "failed")
	f([]byte{componentHasAnswered, 'x'}, nil, "x")
}
