package kafka

import (
	"cmp"
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/logs/logsource"
)

// A LineDecoder adds the lines of a record to a batch. meta holds the names and values of the
// record's labels.
type LineDecoder func(b *logsource.Batch, r *kgo.Record, meta []string) error

// NewLineHandler returns a Handler that forwards the records of a group as log lines.
func NewLineHandler(source *logsource.Source, group string, decode LineDecoder) Handler {
	return func(ctx context.Context, p *Partition, records []*kgo.Record) (int, error) {
		err := source.Collect(ctx, func(b *logsource.Batch) error {
			for _, r := range records {
				b.Origin = &p.Origin
				b.Position = r.Offset
				if err := decode(b, r, listMetaLabels(group, p, r)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		return len(records), nil
	}
}

func listMetaLabels(group string, p *Partition, r *kgo.Record) []string {
	return []string{
		"__meta_kafka_group_id", group,
		"__meta_kafka_member_id", p.MemberID,
		"__meta_kafka_topic", p.Topic,
		"__meta_kafka_partition", strconv.Itoa(int(p.Number)),
		"__meta_kafka_message_key", cmp.Or(string(r.Key), "none"),
		"__meta_kafka_message_offset", strconv.FormatInt(r.Offset, 10),
	}
}

// DecodeLine is the LineDecoder for which each record is one line.
func DecodeLine(b *logsource.Batch, r *kgo.Record, meta []string) error {
	b.SelectStream(meta...)
	b.Add(r.Value, r.Timestamp)
	return nil
}
