package cluster

import (
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// ListStates returns the states that this node is responsible for, as parts for wire.EncodeFile.
// They are Released, because a file may be read twice or restored from a backup. The next Advance
// or End may overwrite their data, unless they are pinned.
func (n *Node) ListStates() (parts []wire.Part) {
	for i := range n.shards {
		s := &n.shards[i]
		st := s.standby
		if s.transfer != nil {
			st = s.transfer.state
		}

		if st == nil || !st.hasGroups {
			continue
		}
		if s.shard != nil || st.kind != wire.Checkpoint {
			parts = append(parts, wire.Part{Type: wire.Released, Shard: i, Total: len(st.data), Data: st.data})
		}
	}
	return parts
}

// PinStates sets whether the caller is still reading a result of ListStates.
func (n *Node) PinStates(arePinned bool) { n.arePinned = arePinned }

// ListQueued is like ListStates for the queues.
func (n *Node) ListQueued() (parts []wire.Part) {
	n.queueStaged()
	for i := range n.shards {
		s := &n.shards[i]
		s.queue.Seal()
		for id, d := range s.queue.Descriptors {
			parts = append(parts, wire.Part{Type: wire.DescriptorPart, Shard: i, Group: id, Data: []byte(d.Text)})
		}
		for _, segment := range s.queue.Segments {
			parts = append(parts, s.newSegmentPart(segment))
		}
	}
	return parts
}

// Restore loads the file of an earlier process, before the first Advance. Its contents then go to
// the owners of their shards. An old file has no effect.
func (n *Node) Restore(at time.Time, file []byte) error {
	savedAt, parts, err := wire.DecodeFile(file)
	if err != nil {
		return fmt.Errorf("decode saved state: %w", err)
	}

	n.setClock(at.UnixMilli())
	if savedAt < n.now-shard.Lookback || savedAt > n.now+maxClockStep {
		return nil
	}

	for i := range parts {
		p := &parts[i]
		s := n.findShard(p.Shard)
		if p.Type == wire.DescriptorPart || p.Type == wire.SegmentPart {
			s.enqueue(p)
			continue
		}

		if st, err := parseState(wire.Released, p.Data); err == nil {
			s.transfer = &transfer{state: st}
		}
	}
	return nil
}
