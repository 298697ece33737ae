package hostinfo

import (
	"fmt"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func TestHostsBeyondTheBudgetAreNotCounted(t *testing.T) {
	account, _ := memorytest.NewAccount(1 << 20)
	c := &hostCounter{cfg: &Config{Identifiers: []string{"host.id"}}, hosts: map[string]bool{}, reserved: account.ReserveForFlush()}
	traces := ptrace.NewTraces()
	for i := range 5000 {
		traces.ResourceSpans().AppendEmpty().Resource().Attributes().PutStr("host.id", fmt.Sprint(i))
	}
	if err := c.ConsumeTraces(t.Context(), traces); err != nil {
		t.Fatal(err)
	}
	if n := len(c.hosts); n < 400 || n > 512 {
		t.Errorf("%d hosts are counted; want those that fit into half of 1 MiB", n)
	}
}
