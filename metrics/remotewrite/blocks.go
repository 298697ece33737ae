package remotewrite

import (
	"slices"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

const (
	// maxSealed is the number of full blocks that triggers an immediate commit.
	maxSealed = 8

	// maxFree limits the blocks kept for reuse. It covers one commit plus the blocks filled during
	// it.
	maxFree = maxSealed + 2
)

// A blockSet holds encoded samples that are not yet committed. It is not safe for concurrent use.
type blockSet struct {
	open    []*wire.Block // by lane; nil: none
	sealed  []*wire.Block // full, or written for a different number of lanes
	free    []*wire.Block
	pending int // bytes that wait for a commit
	audit   wire.Audit
	tenants *tenantBlocks // nil: the samples have no tenant
}

// newBlockSet returns a set that verifies one in auditEvery pieces, or none if auditEvery is 0.
func newBlockSet(lanes, auditEvery int) blockSet {
	return blockSet{open: make([]*wire.Block, lanes), audit: wire.Audit{Every: auditEvery}}
}

// setLanes changes the number of lanes for the following samples.
func (s *blockSet) setLanes(n int) {
	if n != len(s.open) {
		s.sealAll()
		s.open = make([]*wire.Block, n)
	}
}

// getOpenBlock returns a block of the lane that is not full, opening one if necessary.
func (s *blockSet) getOpenBlock(kind uint8, lane, maxItems int) *wire.Block {
	last := s.open[lane]
	if last != nil && last.Kind == kind && !last.IsFull(maxItems) {
		return last
	}
	s.sealLane(lane)

	var b *wire.Block
	if n := len(s.free); n > 0 {
		b = s.free[n-1]
		s.free = s.free[:n-1]
	} else {
		b = new(wire.Block)
	}

	b.Reset(kind, uint16(lane), uint16(len(s.open)))
	b.WatchedBy(&s.audit)
	if s.tenants != nil {
		b.Tenant = s.tenants.current
	}
	if last != nil {
		b.Follow(last)
	}

	s.open[lane] = b
	return b
}

// sealLane seals the open block of a lane, if there is one.
func (s *blockSet) sealLane(lane int) {
	if b := s.open[lane]; b != nil {
		b.Pack()
		s.sealed = append(s.sealed, b)
		s.open[lane] = nil
	}
}

func (s *blockSet) sealAll() {
	for lane := range s.open {
		s.sealLane(lane)
	}
	if s.tenants != nil {
		s.sealed = s.tenants.sealAll(s.sealed)
	}
}

// removeAll moves all blocks to list. The blocks of each lane stay in the order in which they were
// filled.
func (s *blockSet) removeAll(list []*wire.Block) []*wire.Block {
	s.sealAll()
	list = append(list, s.sealed...)
	clear(s.sealed)
	s.sealed = s.sealed[:0]
	return list
}

// recycle keeps some of the blocks for reuse, and clears list.
func (s *blockSet) recycle(list []*wire.Block) {
	limit := maxFree
	if s.tenants != nil {
		limit = s.tenants.countReusable()
		s.free = slices.Delete(s.free, min(limit, len(s.free)), len(s.free))
	}

	s.free = append(s.free, list[:min(len(list), limit-len(s.free))]...)
	clear(list)
}

// sumSizes returns the bytes in all blocks.
func (s *blockSet) sumSizes() (size int) {
	for _, b := range s.sealed {
		size += b.Size()
	}
	for _, b := range s.open {
		if b != nil {
			size += b.Size()
		}
	}
	if s.tenants != nil {
		size += s.tenants.sumSizes()
	}
	return size
}
