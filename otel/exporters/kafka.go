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

	checking  sync.Mutex   // serialises the checks of topics
	producing sync.RWMutex // is held exclusively for records that must not share a batch with others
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

	p := e.producer.Load()
	checkCtx, cancel := withAttemptTimeout(ctx, e.cfg.TimeoutSettings.Timeout)
	defer cancel()
	err := p.checkTopics(checkCtx, batch.records, e.cfg.Producer.AllowAutoTopicCreation)
	if err != nil {
		return classifyKafkaError(err, e.cfg.TopicFromAttribute != "")
	}

	rejected, err := e.produceRecords(ctx, p, batch.records, p.producing.RLocker())
	if err == nil && len(rejected) > 0 {
		err = e.produceAlone(ctx, p, batch, listRecords(rejected))
	}
	if err != nil {
		return classifyKafkaError(err, e.cfg.TopicFromAttribute != "")
	}
	return e.acceptRequest(ctx, request, batch.dropped, batch.dropReason)
}

// produceAlone writes records while no other request does. A broker rejects whole batches, in which
// the client joins requests, so an item is dropped only after it has been rejected alone.
func (e *kafkaExporter) produceAlone(ctx context.Context, p *producer, b *recordBatch, records []*kgo.Record) error {
	rejected, err := e.produceRecords(ctx, p, records, &p.producing)
	if err != nil || len(rejected) == 0 {
		return err
	}

	suspects := listRecords(rejected)
	if len(records) == 1 {
		suspects = b.divideRecord(records[0], rejected[0].Err)
	}

	for half := range slices.Chunk(suspects, max((len(suspects)+1)/2, 1)) {
		if err := e.produceAlone(ctx, p, b, half); err != nil {
			return err
		}
	}
	return nil
}

func listRecords(results []kgo.ProduceResult) (records []*kgo.Record) {
	for _, r := range results {
		records = append(records, r.Record)
	}
	return records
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

	p.checking.Lock()
	defer p.checking.Unlock()
	if err := kafka.CheckTopics(ctx, p.client, slices.Collect(maps.Keys(unknown)), create); err != nil {
		return err
	}
	for topic := range unknown {
		p.topics.Store(topic, true)
	}
	return nil
}

// produceRecords waits for all acknowledgements, and returns the records of rejected batches. Unlike
// ProduceSync, it returns after the timeout.
func (e *kafkaExporter) produceRecords(
	ctx context.Context, p *producer, records []*kgo.Record, lock sync.Locker,
) (rejected []kgo.ProduceResult, err error) {
	lock.Lock()
	defer lock.Unlock()
	ctx, cancel := withAttemptTimeout(ctx, e.cfg.TimeoutSettings.Timeout)
	defer cancel()

	results := make(chan kgo.ProduceResult, len(records))
	for _, r := range records {
		// The client stores ctx in a record, so it gets a copy.
		p.client.Produce(ctx, new(*r), func(_ *kgo.Record, err error) { results <- kgo.ProduceResult{Record: r, Err: err} })
	}

	for range records {
		select {
		case result := <-results:
			if isTooLarge(result.Err) || errors.Is(result.Err, kerr.InvalidRecord) {
				rejected = append(rejected, result)
			} else if result.Err != nil && err == nil {
				err = fmt.Errorf("write to topic %s: %w", result.Record.Topic, result.Err)
			}
		case <-ctx.Done():
			err = cmp.Or(err, errNoAcknowledgement)
		}
	}

	// The old client would keep retrying these records, and never write to a recreated topic.
	// The new one checks the topics first, which shows the cause of a timeout.
	if err != nil && (ctx.Err() != nil || kerr.IsRetriable(err)) {
		_ = e.replaceProducer(p) // the options have worked before
	}
	return rejected, err
}

var errNoAcknowledgement = errors.New("the brokers have not acknowledged the records within the timeout")

// classifyKafkaError rejects nothing, because an operator can correct these errors. If the
// data chooses the topic, a request for an unusable one must not block later requests.
func classifyKafkaError(err error, isTopicFromData bool) otel.Reply {
	cause, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return newNetworkReply(err)
	}

	r := newReply(deliver.Failed, "kafka_"+strings.ToLower(cause.Message), err)
	switch cause {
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
