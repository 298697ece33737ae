package exporters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/kafkaexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Kafka returns the factory of an exporter for Kafka. The Collector's own drops data after a failed
// login, and writes a part of a request before it notices a missing topic or an oversized record.
func Kafka() component.Factory {
	create := func(set exporter.Settings, c component.Config) (runner.Poster, error) {
		e := &kafkaExporter{reporter: newReporter(set, wire.Signals[:]...), cfg: c.(*kafkaexporter.Config)}
		return e, kgo.ValidateOpts(e.buildOptions()...)
	}
	return runner.PosterFactory{Factory: kafkaexporter.NewFactory(), Create: create, SetDefaults: setKafkaDefaults}
}

// setKafkaDefaults sets the defaults of Kafka's own client. With the Collector's, the crash of a broker
// loses acknowledged records.
func setKafkaDefaults(c component.Config) {
	cfg := c.(*kafkaexporter.Config)
	cfg.Producer.RequiredAcks = configkafka.WaitForAll
	cfg.TimeoutSettings.Timeout = defaultTimeout
}

type kafkaExporter struct {
	reporter
	cfg      *kafkaexporter.Config
	options  []kgo.Opt
	producer atomic.Pointer[producer]
}

type producer struct {
	client *kgo.Client
	topics sync.Map // its keys are the topics that were found
}

func (e *kafkaExporter) buildOptions() []kgo.Opt {
	p := e.cfg.Producer
	codec := map[string]kgo.CompressionCodec{
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}[p.Compression]
	if p.CompressionParams.Level > 0 {
		codec = codec.WithLevel(int(p.CompressionParams.Level))
	}

	options := []kgo.Opt{
		kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(p.Linger), kgo.MaxBufferedRecords(p.FlushMaxMessages),
		kgo.ProducerBatchMaxBytes(int32(p.MaxMessageBytes)), kgo.BrokerMaxWriteBytes(int32(p.MaxBrokerWriteBytes)),
		kgo.RecordPartitioner(choosePartitioner(e.cfg.RecordPartitioner)), kgo.ConnIdleTimeout(e.cfg.ClientConfig.ConnIdleTimeout),
		kgo.MetadataMinAge(time.Second), kgo.MetadataMaxAge(cmp.Or(e.cfg.ClientConfig.Metadata.RefreshInterval, 10*time.Minute)),
	}

	// The client repeats a request after its own timeout, which must therefore not be the shorter one.
	options = append(options, kgo.ProduceRequestTimeout(max(e.cfg.TimeoutSettings.Timeout, unsetTimeout)))

	switch p.RequiredAcks {
	case configkafka.WaitForLocal:
		return append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case configkafka.NoResponse:
		return append(options, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	return options
}

func choosePartitioner(c kafkaexporter.RecordPartitionerConfig) kgo.Partitioner {
	switch {
	case c.RoundRobin != nil:
		return kgo.RoundRobinPartitioner()
	case c.LeastBackup != nil:
		return kgo.LeastBackupPartitioner()
	case c.StickyKey != nil && c.StickyKey.Hasher == kafkaexporter.HasherMurmur2:
		return kgo.StickyKeyPartitioner(nil)
	}
	return kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(func(key []byte) uint32 {
		hash := fnv.New32a()
		_, _ = hash.Write(key)
		return hash.Sum32()
	}))
}

// Start creates the client, which connects at the first request.
func (e *kafkaExporter) Start(ctx context.Context, host component.Host) (err error) {
	if e.options, err = kafka.LoadClientOptions(ctx, e.cfg.ClientConfig, host); err != nil {
		return err
	}
	e.options = append(e.options, e.buildOptions()...)
	return e.replaceProducer(nil)
}

// replaceProducer closes old, unless another request has replaced it already.
func (e *kafkaExporter) replaceProducer(old *producer) error {
	client, err := kgo.NewClient(e.options...)
	if err != nil {
		return err
	}

	if !e.producer.CompareAndSwap(old, &producer{client: client}) {
		client.Close()
	} else if old != nil {
		old.client.Close()
	}
	return nil
}

// Shutdown implements component.Component.
func (e *kafkaExporter) Shutdown(context.Context) error {
	if p := e.producer.Load(); p != nil {
		p.client.Close()
	}
	return nil
}

// Post implements runner.Poster. It writes no records unless all topics of the request exist.
func (e *kafkaExporter) Post(ctx context.Context, request wire.Request) otel.Reply {
	batch := newRecordBatch(e.cfg, request.Signal, client.FromContext(ctx).Metadata)
	if err := batch.addRequest(request); err != nil {
		return newReply(deliver.Rejected, "encoding", err)
	}

	ctx, cancel := withAttemptTimeout(ctx, e.cfg.TimeoutSettings.Timeout)
	defer cancel()

	p := e.producer.Load()
	err := p.checkTopics(ctx, batch.records, e.cfg.Producer.AllowAutoTopicCreation)
	if err == nil {
		err = p.produceRecords(ctx, batch.records)
		// The old client would keep retrying these records, and never write to a recreated topic.
		// The new one checks the topics first, which shows the cause of a timeout.
		if err != nil && (ctx.Err() != nil || kerr.IsRetriable(err)) {
			_ = e.replaceProducer(p) // the options have worked before
		}
	}

	if err != nil {
		return classifyKafkaError(err, e.cfg.TopicFromAttribute != "")
	}
	return e.acceptRequest(ctx, request, batch.dropped, batch.dropReason)
}

func (p *producer) checkTopics(ctx context.Context, records []*kgo.Record, create bool) error {
	unknown := map[string]bool{}
	for _, r := range records {
		if _, ok := p.topics.Load(r.Topic); !ok {
			unknown[r.Topic] = true
		}
	}
	if len(unknown) == 0 && len(records) > 0 {
		return nil
	}

	if err := kafka.CheckTopics(ctx, p.client, slices.Collect(maps.Keys(unknown)), create); err != nil {
		return err
	}
	for topic := range unknown {
		p.topics.Store(topic, true)
	}
	return nil
}

// produceRecords waits for all acknowledgements. Unlike ProduceSync, it returns when ctx is done.
func (p *producer) produceRecords(ctx context.Context, records []*kgo.Record) (err error) {
	results := make(chan kgo.ProduceResult, len(records))
	for _, r := range records {
		p.client.Produce(ctx, r, func(r *kgo.Record, err error) { results <- kgo.ProduceResult{Record: r, Err: err} })
	}

	for range records {
		select {
		case result := <-results:
			if result.Err != nil && err == nil {
				err = fmt.Errorf("write to topic %s: %w", result.Record.Topic, result.Err)
			}
		case <-ctx.Done():
			err = cmp.Or(err, errNoAcknowledgement)
		}
	}
	return err
}

var errNoAcknowledgement = errors.New("the brokers have not acknowledged the records within the timeout")

// classifyKafkaError rejects only invalid records: an operator can correct everything else. If the
// data chooses the topic, a request for an unusable one must not block later requests.
func classifyKafkaError(err error, isTopicFromData bool) otel.Reply {
	cause, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return newNetworkReply(err)
	}

	r := newReply(deliver.Failed, "kafka_"+strings.ToLower(cause.Message), err)
	switch cause {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		r.Outcome = deliver.TooLarge
	case kerr.InvalidRecord:
		r.Outcome = deliver.Rejected
	case kerr.SaslAuthenticationFailed, kerr.ClusterAuthorizationFailed:
		r.Outcome = deliver.Barred
	case kerr.InvalidTopicException, kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed:
		r.Broken = isTopicFromData
		if !r.Broken {
			r.Outcome = deliver.Barred
		}
	}
	return r
}
