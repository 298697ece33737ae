package exporter

import (
	"testing"

	"github.com/divvy-collector/divvy/internal/fuzztest"
)

func newKafkaScript() fuzztest.Script {
	frame := func(request, body []byte) []byte {
		return append([]byte(be32(4+len(body))+string(request[8:12])), body...)
	}
	// The pattern is the end of the length, the key and the version. The correlation ID is small.
	api := func(key, version int) string { return be16(key) + be16(version) + zeros(3) }
	one, topic, broker := be32(1), prefix16("orders"), be32(1)+prefix16("broker.invalid")+be32(9092)
	offsets := one + topic + one + be32(0) + be64(5) + prefix16("") + be16(0) + be16(0)
	assignment := be16(0) + one + topic + one + be32(0) + be32(0)
	return newScript(frame,
		api(3, 6), be32(0)+one+broker+prefix16("rack")+prefix16("id")+one+one+be16(0)+topic+"\x00"+one+be16(0)+be32(0)+one+one+one+one+one+be32(0),
		api(2, 1), one+topic+one+be32(0)+be16(0)+be64(0)+be64(42),
		api(16, 0), be16(0)+one+prefix16("shop")+prefix16("consumer"),
		api(15, 0), one+be16(0)+prefix16("shop")+prefix16("Stable")+prefix16("consumer")+prefix16("range")+
			one+prefix16("m")+prefix16("c")+prefix16("h")+be32(0)+be32(len(assignment))+assignment,
		api(9, 4), be32(0)+offsets,
		api(9, 2), offsets,
		api(10, 1), be32(0)+be16(0)+prefix16("")+broker)
}

// startScriptedKafka connects for each scrape. The response to the constructor stays valid,
// because the exporter cannot be confined to the server before the constructor returns.
func startScriptedKafka(t testing.TB) scriptedExporter {
	server := fuzztest.StartStreamServer(t, newKafkaScript())
	var a kafkaArguments
	a.SetToDefault()
	a.Brokers, a.OffsetShowAll = []string{server.Address}, false
	return scriptedExporter{server: server, want: `kafka_consumergroup_current_offset{consumergroup="shop"`, scrape: func(replace func()) string {
		e, err := a.openExporter(discardLog, fixedDialer(server.Address).Dial)
		if err != nil {
			return err.Error()
		}
		defer e.Close()
		replace()
		h := metrics("", e)
		return readPage(h) + readPage(h) // the second scrape estimates the lag
	}}
}
