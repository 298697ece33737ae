package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/logs/logsource/sourcetest"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func waitUntil(t *testing.T, description string, ok func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !ok() {
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			t.Fatal("timeout: ", description)
		}
	}
}

// A member is a running consumer in the group "g".
type member struct {
	*sourcetest.Sink
	problem *cell.Cell[error]
	stop    func()
	ledger  *accounting.Ledger
}

// startMember consumes the topic "logs". change may be nil.
func startMember(t *testing.T, b *kafkatest.Broker, change func(*Config)) *member {
	source, sink := sourcetest.NewSource(nil)
	m := &member{Sink: sink, problem: cell.New[error](nil), ledger: accounting.NewLedger()}
	cfg := Config{Topics: []string{"logs"}, Group: "g", Handle: NewLineHandler(source, "g", DecodeLine), Report: m.problem.Set}
	cfg.LoadOptions = func(context.Context) ([]kgo.Opt, error) {
		return []kgo.Opt{kgo.SeedBrokers(b.Address), kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(100 * time.Millisecond)}, nil
	}
	if change != nil {
		change(&cfg)
	}
	ctx, cancel := context.WithCancel(accounting.NewContext(t.Context(), m.ledger))
	var running sync.WaitGroup
	running.Go(func() { Consume(ctx, cfg) })
	m.stop = func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
	return m
}

func (m *member) awaitLines(t *testing.T, want ...string) {
	t.Helper()
	waitUntil(t, "lines", func() bool { return len(m.Lines()) >= len(want) })
	m.CheckLines(t, want...)
}

func (m *member) awaitProblem(t *testing.T, want string) {
	t.Helper()
	waitUntil(t, want, func() bool { return strings.Contains(fmt.Sprint(m.problem.Load()), want) })
}

func TestOnlyStoredRecordsAreCommitted(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	client, m := b.Connect(), startMember(t, b, nil)
	client.ProduceValues("logs", "a")
	m.awaitLines(t, "a")
	m.Fails.Store(true)
	client.ProduceValues("logs", "b", "c")
	m.awaitProblem(t, "disk is full")
	m.stop()
	startMember(t, b, nil).awaitLines(t, "b", "c")
}

func TestHeldLineDelaysTheCommit(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	client, origin := b.Connect(), make(chan *logs.Origin, 1)
	client.ProduceValues("logs", "a", "b", "c")
	var once sync.Once
	startMember(t, b, func(cfg *Config) {
		cfg.Handle = func(_ context.Context, p *Partition, records []*kgo.Record) (int, error) {
			once.Do(func() { p.Origin.Hold(1); origin <- &p.Origin })
			return len(records), nil
		}
	})
	waitUntil(t, "a commit before the held line", func() bool { return client.SumCommitted("g") == 1 })
	(<-origin).Release(1)
	waitUntil(t, "a commit of all lines", func() bool { return client.SumCommitted("g") == 3 })
}

func TestStartAtEndSkipsNothingAfterTheFirstJoin(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	client, atEnd := b.Connect(), func(cfg *Config) { cfg.StartAtEnd = true }
	client.ProduceValues("logs", "old")
	first := startMember(t, b, atEnd)
	waitUntil(t, "a commit of the start", func() bool { return client.SumCommitted("g") == 1 })
	first.stop()
	first.CheckLines(t)
	client.ProduceValues("logs", "during the restart")
	startMember(t, b, atEnd).awaitLines(t, "during the restart")
}

func TestRebalancesNeitherLoseNorDuplicateRecords(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(6, "logs"))
	client, members := b.Connect(), []*member{startMember(t, b, nil)}
	var want, got []string
	for i := range 4 {
		joined := startMember(t, b, nil)
		members = append(members, joined)
		waitUntil(t, "the new member reads", func() bool {
			want = append(want, fmt.Sprintf("%06d", len(want)))
			client.ProduceValues("logs", want[len(want)-1])
			return len(joined.Lines()) > 10 && client.CountMembers("g") == 2
		})
		members[i].stop()
	}
	waitUntil(t, "a commit of all records", func() bool { return client.SumCommitted("g") == len(want) })
	for _, m := range members {
		got = append(got, m.Lines()...)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %d lines of %d: %q", len(got), len(want), got)
	}
}

func TestNamesAndPatternsSelectTopicsWithAnyCompression(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs", "logs2", "app-a"))
	line := strings.Repeat("compressible ", 10_000)
	b.Connect().ProduceValues("logs2", "not selected")
	for i, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		b.Connect(kgo.ProducerBatchCompression(codec)).ProduceValues([]string{"logs", "app-a"}[i%2], line)
	}
	startMember(t, b, func(cfg *Config) { cfg.Topics = []string{"logs", "^app-"} }).awaitLines(t, line, line, line, line)
}

func TestFaultsOfTheBrokerAreReported(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t)
	startMember(t, b, nil).awaitProblem(t, "topic logs: UNKNOWN_TOPIC")
	startMember(t, &kafkatest.Broker{Address: testnet.ReserveAddr(t)}, nil).awaitProblem(t, "connection refused")
}

func TestDecompressionRespectsTheMemoryBudget(t *testing.T) {
	account, _ := memorytest.NewAccount(16 << 20)
	if _, err := newDecompressor(account).Decompress(fuzztest.Gzip(make([]byte, 32<<20)), kgo.CodecGzip); !memory.IsTooLarge(err) && !memory.IsExhausted(err) {
		t.Errorf("got %v", err)
	}
}

const resourceLog = `{"time": "2026-03-01T10:00:00Z", "category": "Audit", "resourceId": "/r", "operationName": "o"}`

func decodeEvent(t *testing.T, e EventHubs, value string) *sourcetest.Sink {
	source, sink := sourcetest.NewSource(nil)
	if _, err := NewLineHandler(source, "g", e.Decode)(t.Context(), &Partition{}, []*kgo.Record{{Value: []byte(value)}}); err != nil {
		t.Fatal(err)
	}
	return sink
}

func TestEventHubsSplitsResourceLogs(t *testing.T) {
	mixed := `{"records": [` + resourceLog + `, {"a": 1}]}`
	decodeEvent(t, EventHubs{}, mixed).CheckLines(t, resourceLog, `{"a": 1}`)
	decodeEvent(t, EventHubs{}, "it's text").CheckLines(t, "it's text")
	decodeEvent(t, EventHubs{RejectsCustom: true}, "text").CheckLines(t)
	sink := decodeEvent(t, EventHubs{RejectsCustom: true}, strings.ReplaceAll(mixed, `"`, "'"))
	sink.CheckLines(t, resourceLog)
	if e := sink.Entries()[0]; e.Time != 1772359200e9 || e.Stream.Labels.Get("azure_event_hubs_category") != "Audit" {
		t.Errorf("got %d %s", e.Time, e.Stream.Labels)
	}
}

func FuzzEventHubs(f *testing.F) {
	f.Add(`{"records": [` + resourceLog + `]}`)
	f.Fuzz(func(t *testing.T, value string) {
		fuzztest.CheckAllocation(t, len(value), func() {
			if len(decodeEvent(t, EventHubs{}, value).Lines()) == 0 {
				t.Error("the record is lost")
			}
		})
	})
}

func TestLateAndRecreatedTopicsAreRead(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t)
	admin, m := kadm.NewClient(b.Connect().Client), startMember(t, b, func(cfg *Config) { cfg.StartAtEnd = true })
	m.awaitProblem(t, "UNKNOWN_TOPIC")
	var want []string
	for _, values := range [][]string{{"a", "b"}, {"c"}, {"d", "e", "f"}} {
		_, _ = admin.DeleteTopic(t.Context(), "logs") // it does not exist at first
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "logs"); err != nil {
			t.Fatal(err)
		}
		b.Connect().ProduceValues("logs", values...)
		want = append(want, values...)
		m.awaitLines(t, want...)
		client := b.Connect()
		waitUntil(t, "a commit", func() bool { return client.SumCommitted("g") == len(values) })
	}
}

func TestRestartAfterALeaderChangeRepeatsNothing(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	b.Connect().ProduceValues("logs", "a")
	first := startMember(t, b, nil)
	first.awaitLines(t, "a")
	first.stop()
	b.ShufflePartitionLeaders()
	var isFetching atomic.Bool
	b.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		isFetching.Store(true)
		return nil, nil, false
	})
	second := startMember(t, b, nil)
	waitUntil(t, "a fetch", isFetching.Load)
	b.Connect().ProduceValues("logs", "b")
	second.awaitLines(t, "b")
}

func TestStartAtEndSkipsNothingIfOffsetsCannotBeListed(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	client := b.Connect()
	client.ProduceValues("logs", "old")
	b.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		return r.ResponseKind(), nil, true // it lacks the partition
	})
	startMember(t, b, func(cfg *Config) {
		loadOptions := cfg.LoadOptions
		cfg.StartAtEnd, cfg.LoadOptions = true, func(ctx context.Context) ([]kgo.Opt, error) {
			record := &kgo.Record{Topic: "logs", Value: []byte("before the join"), Timestamp: time.Now().Add(time.Second)}
			if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
				return nil, err
			}
			return loadOptions(ctx)
		}
	}).awaitLines(t, "before the join")
}

func TestRecordsThatExpireUnreadAreReported(t *testing.T) {
	t.Parallel()
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"))
	client := b.Connect()
	f := func(firstKept int64, want ...string) {
		t.Helper()
		for _, value := range []string{"a", "b", "c"} {
			client.ProduceValues("logs", value)
		}

		var offsets kadm.Offsets
		offsets.AddOffset("logs", 0, firstKept, -1)
		if _, err := kadm.NewClient(client.Client).DeleteRecords(t.Context(), offsets); err != nil {
			t.Fatal(err)
		}

		m := startMember(t, b, nil)
		m.awaitLines(t, "c")
		m.stop()
		conditiontest.Check(t, m.ledger.Conditions(), want...)
	}

	f(2) // a new group misses nothing
	f(5, "input-lost topic logs: the broker has deleted the unread offsets 3 to 4")
}
