package exporters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

func startPoster(t *testing.T, f component.Factory, settings map[string]any) runner.Poster {
	cfg, set := f.CreateDefaultConfig(), exporter.Settings{}
	set.MeterProvider, set.Logger = noop.NewMeterProvider(), zap.NewNop()
	invalid := confmap.NewFromStringMap(settings).Unmarshal(cfg)
	p, err := f.(runner.PosterFactory).Create(set, cfg)
	if err := errors.Join(invalid, err, p.Start(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Shutdown(context.Background()) })
	return p
}

// newLogs returns a resource for each pair of its attribute "topic" and a body.
func newLogs(pairs ...string) plog.Logs {
	data := plog.NewLogs()
	for pair := range slices.Chunk(pairs, 2) {
		r := data.ResourceLogs().AppendEmpty()
		r.Resource().Attributes().PutStr("topic", pair[0])
		record := r.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		record.Body().SetStr(pair[1])
		record.SetTraceID([16]byte{0: pair[1][0]})
	}
	return data
}

func postLogs(t *testing.T, p runner.Poster, data plog.Logs) otel.Reply {
	body, _ := new(plog.ProtoMarshaler).MarshalLogs(data)
	sender := client.Info{Metadata: client.NewMetadata(map[string][]string{"tenant": {"shop"}})}
	return p.Post(client.NewContext(t.Context(), sender), wire.Request{Signal: wire.Logs, Items: data.LogRecordCount(), Body: body})
}

func TestMissingTopicsAndOversizedItemsCauseNoDuplicates(t *testing.T) {
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "a"))
	p := startPoster(t, Kafka(), map[string]any{
		"brokers": b.Address, "topic_from_attribute": "topic", "logs::encoding": "raw", "producer::max_message_bytes": 2000,
		"partition_logs_by_trace_id": true, "include_metadata_keys": "tenant",
	})
	if r := postLogs(t, p, newLogs("a", "early", "missing", "x")); !r.Broken || !strings.Contains(r.Text, "topic missing: UNKNOWN_TOPIC") {
		t.Errorf("got %+v", r)
	}
	if r := postLogs(t, p, newLogs("a", "1", "a", strings.Repeat("x", 2000), "a", "2")); r.Outcome != deliver.Taken || r.Rejected != 1 || r.DropReason != "too_large" {
		t.Fatalf("got %+v", r)
	}
	got := ""
	for r := range b.Connect(kgo.ConsumeTopics("a")).PollFetches(t.Context()).RecordsAll() {
		got += fmt.Sprintf("%.4s %s %s; ", r.Key, r.Value, r.Headers)
	}
	if want := `3100 "1" [{tenant shop}]; 3200 "2" [{tenant shop}]; `; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestRecordAboveTheLimitOfTheTopicCostsNoOtherRequest(t *testing.T) {
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs"), kfake.BrokerConfigs(map[string]string{"message.max.bytes": "2000"}))
	p := startPoster(t, Kafka(), map[string]any{"brokers": b.Address, "producer::linger": "100ms"})

	var requests sync.WaitGroup
	for _, size := range []int{1, 2, 2000, 3} {
		requests.Go(func() {
			r := postLogs(t, p, newLogs("", strings.Repeat("x", size)))
			if r.Outcome != deliver.Taken || r.Rejected != size/2000 {
				t.Errorf("%d bytes: got %+v", size, r)
			}
		})
	}
	requests.Wait()

	if n := b.PartitionInfo("otlp_logs", 0).HighWatermark; n != 3 {
		t.Errorf("%d records are stored; want 3", n)
	}
}

// Another key would move a resource to another partition, and reorder its data during an upgrade.
func TestKeyOfAResourceIsThatOfReleasedBuilds(t *testing.T) {
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs"))
	p := startPoster(t, Kafka(), map[string]any{"brokers": b.Address, "partition_logs_by_resource_attributes": true})
	if r := postLogs(t, p, newLogs("a", "1")); r.Outcome != deliver.Taken {
		t.Fatalf("got %+v", r)
	}

	key := b.Connect(kgo.ConsumeTopics("otlp_logs")).PollFetches(t.Context()).Records()[0].Key
	if got, want := fmt.Sprintf("%x", key), "d06484fab6c2a55995d3e8a4cb279956"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestDefaultsWaitForAllReplicasAndForASlowBroker(t *testing.T) {
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs"))
	requests := make(chan kmsg.ProduceRequest, 1)
	b.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.DropControl()
		requests <- *r.(*kmsg.ProduceRequest)
		return nil, nil, false
	})

	p := startPoster(t, Kafka(), map[string]any{"brokers": b.Address})
	if r := postLogs(t, p, newLogs("", "1")); r.Outcome != deliver.Taken {
		t.Fatalf("got %+v", r)
	}

	r := <-requests
	timeout := p.(*kafkaExporter).cfg.TimeoutSettings.Timeout
	if r.Acks != -1 || timeout != 30*time.Second || int64(r.TimeoutMillis) < timeout.Milliseconds() {
		t.Errorf("acks are %d, the timeout is %s, and that of the client %d ms", r.Acks, timeout, r.TimeoutMillis)
	}
}

func TestRecreatedTopicIsWrittenAfterOneFailure(t *testing.T) {
	b := kafkatest.StartBroker(t, kfake.AllowAutoTopicCreation(), kfake.DefaultNumPartitions(1))
	p := startPoster(t, Kafka(), map[string]any{"brokers": b.Address, "producer::required_acks": -1})
	postLogs(t, p, newLogs("", "before"))
	if _, err := kadm.NewClient(b.Connect().Client).DeleteTopic(t.Context(), "otlp_logs"); err != nil {
		t.Fatal(err)
	}
	postLogs(t, p, newLogs("", "fails"))
	if r := postLogs(t, p, newLogs("", "after")); r.Outcome != deliver.Taken || b.PartitionInfo("otlp_logs", 0).HighWatermark != 1 {
		t.Errorf("got %+v", r)
	}
}
