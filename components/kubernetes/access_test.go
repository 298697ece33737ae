package kubernetes

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestObjectsCannotReachTheInMemoryAddress(t *testing.T) {
	dialled := errors.New("dialled")
	dial := dialNetwork(component.Env{
		MemoryAddr: "divvy.internal:12345",
		Dial:       func(context.Context, string, string) (net.Conn, error) { return nil, dialled },
	})
	for addr, want := range map[string]bool{"divvy.internal:12345": false, "alloy.internal:12345": false, "pod:80": true} {
		if _, err := dial(t.Context(), "tcp", addr); errors.Is(err, dialled) != want {
			t.Errorf("%s: %v", addr, err)
		}
	}
}
