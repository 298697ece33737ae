package handover

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Message is sent from one node to another and concerns one item.
type Message struct {
	Kind Kind
	Key  owner.Key
	Part string // distinguishes items that share the key; empty if there is only one

	// Slot depends on Kind. For Given it is the new owner's first slot, for Copied the time of the
	// checkpoint, for Query and Unserved the first slot in question, and otherwise the slot served.
	Slot time.Time

	// These fields are sent only for Given and Copied, and only with a Part or a State.
	State  []byte // nil: there is none
	Remark string // a human-readable comment on State
	Hops   int    // the number of nodes that have forwarded the message
}

// A Kind is the type of a Message.
type Kind uint8

// Kinds.
const (
	Answered  Kind = iota + 1 // to the previous owner: the first slot succeeded
	Failed                    // to the previous owner: the first slot failed, so the cached series have ended
	Vanished                  // to the previous owner: the item is not listed here, so it has ended
	Given                     // to the new owner: resume from State
	Copied                    // to a possible successor: State is a checkpoint
	Query                     // to a later owner: a request for the result of its slots from Slot on
	Unserved                  // to the sender of a Query: no such slot was served here
	Scheduled                 // to the next owner, before a move: Slot is its first; Key is that of a schedule.Move
)

// lastKind is the highest Kind that this version decodes.
const lastKind = Scheduled

// FindScheduled returns the slots of the Scheduled messages, by key.
func FindScheduled(messages []Message) map[owner.Key]time.Time {
	slots := map[owner.Key]time.Time{}
	for _, m := range messages {
		if m.Kind == Scheduled {
			slots[m.Key] = m.Slot
		}
	}
	return slots
}

// A payload holds the messages for one node. It uses the protobuf wire format, so that fields added
// by newer versions are skipped. Items that move together usually share their slot, so messages
// without a state are grouped and cost little more than their keys:
//
//	payload = 1 (group | message) …
//	group   = 1 kind (varint), 2 slot (Unix ms), 3 keys (fixed64, packed)
//	message = 1 key (fixed64), 2 part, 3 slot (Unix ns), 4 state, 5 remark, 6 hops, 7 kind (none: Given)

// MaxState limits the size of a State in bytes. A larger one is not handed over. With the other messages of
// its payload, a state must fit the cluster's limit of 4 MiB for a message.
const MaxState = 3 << 20

// Encode returns the payload for messages. It sorts the messages without a state in place.
func Encode(messages []Message) []byte {
	slices.SortStableFunc(messages, func(a, b Message) int {
		switch {
		case a.isGroupable() && b.isGroupable():
			return cmp.Or(cmp.Compare(a.Kind, b.Kind), a.Slot.Compare(b.Slot), cmp.Compare(a.Key, b.Key))
		case a.isGroupable():
			return -1
		case b.isGroupable():
			return 1
		}
		return 0
	})

	var b []byte
	for len(messages) > 0 {
		n := countGroup(messages)
		b = protowire.AppendTag(b, 1, protowire.BytesType)
		if messages[0].isGroupable() {
			b = protowire.AppendBytes(b, encodeGroup(messages[:n]))
		} else {
			b = protowire.AppendBytes(b, encodeMessage(messages[0]))
		}
		messages = messages[n:]
	}
	return b
}

// countGroup returns how many of the leading messages are encoded together. That is at least one.
func countGroup(messages []Message) int {
	first := &messages[0]
	if !first.isGroupable() {
		return 1
	}

	for i := 1; i < len(messages); i++ {
		m := &messages[i]
		if !m.isGroupable() || m.Kind != first.Kind || !m.Slot.Equal(first.Slot) {
			return i
		}
	}
	return len(messages)
}

// isGroupable reports whether the message can be encoded as part of a group.
func (m *Message) isGroupable() bool { return m.Part == "" && m.State == nil }

// encodeGroup encodes groupable messages of one kind and slot.
func encodeGroup(messages []Message) []byte {
	b := appendNumber(nil, 1, uint64(messages[0].Kind))
	b = appendNumber(b, 2, uint64(messages[0].Slot.UnixMilli()))

	b = protowire.AppendVarint(protowire.AppendTag(b, 3, protowire.BytesType), uint64(8*len(messages)))
	for _, m := range messages {
		b = protowire.AppendFixed64(b, uint64(m.Key))
	}
	return b
}

func encodeMessage(m Message) []byte {
	b := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), uint64(m.Key))
	b = protowire.AppendString(protowire.AppendTag(b, 2, protowire.BytesType), m.Part)
	b = appendNumber(b, 3, uint64(m.Slot.UnixNano()))

	if len(m.State) > 0 && len(m.State) < MaxState {
		b = protowire.AppendBytes(protowire.AppendTag(b, 4, protowire.BytesType), m.State)
		b = protowire.AppendString(protowire.AppendTag(b, 5, protowire.BytesType), m.Remark)
	}

	b = appendNumber(b, 6, uint64(m.Hops))
	if m.Kind != Given {
		b = appendNumber(b, 7, uint64(m.Kind))
	}
	return b
}

func appendNumber(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

// MaxHops limits how often a message is forwarded when an item moves again before its slot, or when
// nodes disagree. Without a limit, two nodes that each consider the other the owner would keep returning it.
const MaxHops = 3

// Decode is the inverse of Encode. It skips messages of unknown kinds. The states alias payload.
func Decode(payload []byte) (messages []Message, err error) {
	var entryErr error
	err = protofield.Each(payload, func(field protowire.Number, typ protowire.Type, _ uint64, entry []byte) {
		if field != 1 || typ != protowire.BytesType || entryErr != nil {
			return
		}

		var list []Message
		list, entryErr = decodeEntry(entry)
		messages = append(messages, list...)
	})
	return messages, cmp.Or(entryErr, err)
}

// decodeEntry decodes a group or a single message.
func decodeEntry(b []byte) (messages []Message, err error) {
	var m Message
	var keys []byte
	err = protofield.Each(b, func(field protowire.Number, typ protowire.Type, number uint64, bytes []byte) {
		switch (tag{field, typ}) {
		case tag{1, protowire.VarintType}, tag{7, protowire.VarintType}:
			// Without the limit, the conversion could truncate an unknown kind to a known one.
			m.Kind = Kind(min(number, uint64(lastKind)+1))
		case tag{2, protowire.VarintType}:
			m.Slot = time.UnixMilli(int64(number))
		case tag{3, protowire.BytesType}:
			keys = append(keys, bytes...)
		case tag{1, protowire.Fixed64Type}:
			keys = protowire.AppendFixed64(nil, number)
			m.Kind = Given
		case tag{2, protowire.BytesType}:
			m.Part = string(bytes)
		case tag{3, protowire.VarintType}:
			m.Slot = time.Unix(0, int64(number))
		case tag{4, protowire.BytesType}:
			m.State = bytes
		case tag{5, protowire.BytesType}:
			m.Remark = string(bytes)
		case tag{6, protowire.VarintType}:
			m.Hops = int(min(number, MaxHops))
		}
	})

	if err != nil || m.Kind == 0 || m.Kind > lastKind {
		return nil, err
	}

	for ; len(keys) >= 8; keys = keys[8:] {
		key, _ := protowire.ConsumeFixed64(keys)
		m.Key = owner.Key(key)
		messages = append(messages, m)
	}
	if len(keys) > 0 {
		err = errors.New("read keys: the last one is cut off")
	}
	return messages, err
}

// A tag is a field's number and type.
type tag struct {
	number protowire.Number
	typ    protowire.Type
}
