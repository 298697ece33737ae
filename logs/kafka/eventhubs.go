package kafka

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// EventHubs decodes the resource logs of Azure Monitor, of which a record has several.
type EventHubs struct {
	RejectsCustom bool // other messages are rejected instead of becoming one line
	Memory        *memory.Account
}

// Decode is a LineDecoder.
func (e EventHubs) Decode(b *logsource.Batch, r *kgo.Record, meta []string) error {
	reserved := e.Memory.ReserveForRequest()
	defer reserved.Release()

	var message struct{ Records []json.RawMessage }
	err := listener.DecodeJSON(r.Value, &message, &reserved)
	if _, isSyntax := errors.AsType[*json.SyntaxError](err); isSyntax { // Azure Functions writes single quotes
		err = listener.DecodeJSON(bytes.ReplaceAll(r.Value, []byte("'"), []byte(`"`)), &message, &reserved)
	}
	if memory.IsExhausted(err) {
		return err
	}
	if err != nil || len(message.Records) == 0 {
		e.addCustom(b, r, r.Value, meta)
		return nil
	}

	for _, text := range message.Records {
		var log struct{ Time, TimeStamp, Category, ResourceID, OperationName string }
		isDecoded := json.Unmarshal(text, &log) == nil
		hasTime := log.Time != "" || log.TimeStamp != ""
		hasSource := log.Category != "" && log.ResourceID != "" && log.OperationName != ""
		if !isDecoded || !hasTime || !hasSource {
			e.addCustom(b, r, text, meta)
			continue
		}

		sent, err := time.Parse(time.RFC3339, cmp.Or(log.Time, log.TimeStamp))
		if err != nil {
			sent = r.Timestamp
		}
		b.SelectStream(append(meta, "__azure_event_hubs_category", log.Category)...)
		b.Add(text, sent)
	}
	return nil
}

// addCustom adds a part of a record that is not a resource log.
func (e EventHubs) addCustom(b *logsource.Batch, r *kgo.Record, text []byte, meta []string) {
	if e.RejectsCustom {
		b.Reject(fmt.Errorf("offset %d in partition %d of %s is not a resource log, and disallow_custom_messages is set", r.Offset, r.Partition, r.Topic))
		return
	}
	b.SelectStream(meta...)
	b.Add(text, r.Timestamp)
}
