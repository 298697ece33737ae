package loki

import (
	"fmt"
	"net"
	"testing"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A message is forwarded as the original JSON, also if it is chunked or the listen address has
// changed.
func TestGELFArrives(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	rules := args.RuleSet{{
		SourceLabels: []string{"__gelf_message_host", "__gelf_message_level"}, Separator: " ", TargetLabel: "from",
		Regex: "(.*)", Replacement: "$1", Action: args.Action(relabel.Replace),
	}}
	sink, port := &lokitest.TextSink{}, testnet.ReservePort(t)
	body := "forward_to = [out]\nrelabel_rules = rules\nlisten_address = \"127.0.0.1:%d\""
	vars := map[string]any{"out": Receiver{Sink: sink}, "rules": rules}
	c := lokitest.StartComponent(t, SourceGELF(), fmt.Sprintf(body, port), vars).AwaitHealthy()
	send := func(port int, datagrams ...string) {
		t.Helper()
		conn, err := net.Dial("udp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, d := range datagrams {
			if _, err := conn.Write([]byte(d)); err != nil {
				t.Fatal(err)
			}
		}
	}
	await := func(line string) {
		t.Helper()
		lokitest.WaitFor(t, line, func() bool { got := sink.Lines(); return len(got) > 0 && got[len(got)-1] == line })
	}
	send(port, "no message", `{"host":"shop","level":3}`)
	await(`{from="shop error", job="loki.source.gelf.test"} {"host":"shop","level":3}`)
	send(port, "\x1e\x0fabcdefgh\x01\x02"+`:"far"}`, "\x1e\x0fabcdefgh\x00\x02"+`{"host"`)
	await(`{from="far ", job="loki.source.gelf.test"} {"host":"far"}`)
	if !c.HasMetric("gelf_target_entries_total 2") || !c.HasMetric("gelf_target_parsing_errors_total 1") {
		t.Error("the metrics do not count the received messages")
	}
	port = testnet.ReservePort(t)
	c.Update(fmt.Sprintf(body, port), vars)
	lokitest.WaitFor(t, "the new address", func() bool {
		h, _ := c.Health()
		return h.Message == fmt.Sprintf("listening on udp 127.0.0.1:%d", port)
	})
	send(port, `{"host":"new"}`)
	await(`{from="new ", job="loki.source.gelf.test"} {"host":"new"}`)
}
