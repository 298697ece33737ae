package remotewrite

import (
	"fmt"
	"maps"
	"time"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	// minLargeBatch is the number of a tenant's samples from which they are encoded in the shared
	// buffer and compressed at once. Fewer samples are collected in the block's own buffer, up to
	// maxUnpacked bytes.
	minLargeBatch = 32
	maxUnpacked   = 32 << 10
)

// Reasons for samples that are dropped because of their tenant.
const (
	invalidTenant  = "invalid_tenant"
	tooManyTenants = "too_many_tenants"
)

// tenantBlocks holds the tenants of a blockSet with their open blocks. The set has one lane, which
// has the block of the current tenant while its samples are encoded.
type tenantBlocks struct {
	byName  map[string]*tenantEntry
	active  []*tenantEntry // the entries with an open block
	current string
	spare   wire.Block // has the large buffers between batches

	splitter batchSplitter

	peak, lastPeak int // most open blocks at a commit, in this minute and the previous one
}

type tenantEntry struct {
	name        string
	open        *wire.Block // nil: none
	idleMinutes int
}

func newTenantBlocks() *tenantBlocks { return &tenantBlocks{byName: map[string]*tenantEntry{}} }

// admit returns the entry of a tenant, or else the reason for dropping its samples.
func (t *tenantBlocks) admit(name []byte, limit int) (entry *tenantEntry, reason string) {
	entry = t.byName[string(name)]
	switch {
	case entry != nil:
		entry.idleMinutes = 0
		return entry, ""
	case telemetry.ValidateTenant(string(name)) != nil:
		return nil, invalidTenant
	case len(t.byName) >= limit:
		return nil, tooManyTenants
	}

	entry = &tenantEntry{name: string(name)}
	t.byName[entry.name] = entry
	return entry, ""
}

// describeRefusal returns the message for a reason of admit.
func describeRefusal(reason, tenant string, limit int) string {
	if reason == invalidTenant {
		return fmt.Sprintf("samples are dropped because of their label %s: %v", telemetry.TenantLabel, telemetry.ValidateTenant(tenant))
	}
	return fmt.Sprintf("samples of new tenants such as %q are dropped, because max_tenants is %d: "+
		"raise it, or check the rules that set %s", tenant, limit, telemetry.TenantLabel)
}

// expire removes the tenants that have been idle for tenantTTL. It must be called once a minute.
func (t *tenantBlocks) expire() {
	maps.DeleteFunc(t.byName, func(_ string, entry *tenantEntry) bool {
		entry.idleMinutes++
		return time.Duration(entry.idleMinutes)*time.Minute > tenantTTL && entry.open == nil
	})

	t.lastPeak = t.peak
	t.peak = 0
}

// sealAll moves the open blocks to list.
func (t *tenantBlocks) sealAll(list []*wire.Block) []*wire.Block {
	for _, entry := range t.active {
		entry.open.PackWith(&t.spare)
		list = append(list, entry.open)
		entry.open = nil
	}

	t.peak = max(t.peak, len(t.active))
	t.active = t.active[:0]
	return list
}

// countReusable returns the number of blocks that are worth keeping for later commits.
func (t *tenantBlocks) countReusable() int { return maxFree + max(t.peak, t.lastPeak) }

func (t *tenantBlocks) sumSizes() (size int) {
	for _, entry := range t.active {
		size += entry.open.Size()
	}
	return size
}

// addForTenantLocked encodes b, which has items of one tenant, into the blocks of that tenant.
func (e *encoder) addForTenantLocked(entry *tenantEntry, b *telemetry.Batch) {
	set := e.blocks
	t := set.tenants

	set.open[0] = entry.open
	t.current = entry.name
	e.block = nil
	e.isSmall = len(b.Samples) < minLargeBatch

	if !e.isSmall {
		block := set.getOpenBlock(e.kind, 0, e.cfg.Queue.MaxSamples)
		block.PackWith(&t.spare)
		block.Follow(&t.spare)
	}

	e.addLocked(b)

	block := set.open[0]
	set.open[0] = nil
	switch {
	case block == nil: // the endpoint omits all items
		return
	case !e.isSmall:
		block.Pack()
		t.spare.Follow(block)
	case block.CountUnpacked() > maxUnpacked:
		block.PackWith(&t.spare)
	}

	if entry.open == nil {
		t.active = append(t.active, entry)
	}
	entry.open = block
}
