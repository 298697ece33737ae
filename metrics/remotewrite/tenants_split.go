package remotewrite

import (
	"slices"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A tenantRef identifies a tenant while the tables are locked. The zero value is no tenant.
type tenantRef struct {
	table  *wire.Table
	tenant wire.Tenant
}

// findTenant returns the tenant of a series at the encoder's endpoint.
func (e *encoder) findTenant(h telemetry.Handle) tenantRef {
	g, n := e.st.findGeneration(h)
	variant, known := e.variant, e.known
	if g == nil {
		return tenantRef{}
	}
	if g != e.st.current {
		variant, known = g.endpointVariant[e.e]
	}
	if !known {
		return tenantRef{}
	}

	tenant := g.table.FindTenantLocked(n, variant)
	if tenant == 0 {
		return tenantRef{}
	}
	return tenantRef{g.table, tenant}
}

// countLeading returns the number of leading samples of list that have the tenant ref, or fewer:
// it only examines series of the current generation.
func (e *encoder) countLeading(list []telemetry.Sample, ref tenantRef) int {
	g := e.st.current
	isCurrent := ref.table == g.table || ref == tenantRef{}
	if !e.known || !isCurrent {
		return 0
	}

	view := wire.View{Table: g.table, ID: g.id, Variant: e.variant}
	return view.CountLeadingLocked(list, ref.tenant)
}

// A batchSplitter divides batches by tenant. It reuses its memory, and is not safe for concurrent use.
type batchSplitter struct {
	parts   []tenantPart // in the order of their first items
	indexOf map[tenantRef]int
}

// A tenantPart has the items of one tenant in a batch, in order.
type tenantPart struct {
	ref   tenantRef
	batch telemetry.Batch
}

// maxReusedSamples limits the memory that a batchSplitter keeps.
const maxReusedSamples = 100_000

// findPart returns the part of a tenant, which is valid until the next call.
func (s *batchSplitter) findPart(ref tenantRef) *telemetry.Batch {
	i, known := s.indexOf[ref]
	if known {
		return &s.parts[i].batch
	}

	if s.indexOf == nil {
		s.indexOf = map[tenantRef]int{}
	}
	i = len(s.parts)
	s.indexOf[ref] = i
	s.parts = slices.Grow(s.parts, 1)[:i+1]
	s.parts[i].ref = ref
	return &s.parts[i].batch
}

// split fills s.parts with the items of b, by their tenants at the endpoint of e.
func (s *batchSplitter) split(e *encoder, b *telemetry.Batch) {
	starts := b.Starts
	for from := 0; from < len(b.Samples); {
		ref := e.findTenant(b.Samples[from].Handle)
		to := from + 1 + e.countLeading(b.Samples[from+1:], ref)

		part := s.findPart(ref)
		for len(starts) > 0 && starts[0].Index < to {
			index := len(part.Samples) + starts[0].Index - from
			part.Starts = append(part.Starts, telemetry.Start{Index: index, T: starts[0].T})
			starts = starts[1:]
		}
		part.Samples = append(part.Samples, b.Samples[from:to]...)
		from = to
	}

	for _, h := range b.Histograms {
		part := s.findPart(e.findTenant(h.Handle))
		part.Histograms = append(part.Histograms, h)
	}
	for _, x := range b.Exemplars {
		part := s.findPart(e.findTenant(x.Handle))
		part.Exemplars = append(part.Exemplars, x)
	}
}

// reset removes the parts.
func (s *batchSplitter) reset() {
	budget := maxReusedSamples
	for i := range s.parts {
		part := &s.parts[i]
		delete(s.indexOf, part.ref)

		budget -= cap(part.batch.Samples)
		part.ref = tenantRef{}
		part.batch.Reset()
		if budget < 0 {
			part.batch = telemetry.Batch{}
		}
	}
	s.parts = s.parts[:0]
}

// encodeByTenant encodes the items of b that have a tenant into blocks, and the others with plain.
func (e *endpoint) encodeByTenant(plain *encoder, b *telemetry.Batch, blocks *blockSet) {
	enc := *plain
	enc.blocks = blocks
	enc.lane = 0

	splitter := &blocks.tenants.splitter
	splitter.split(plain, b)
	defer splitter.reset()

	for i := range splitter.parts {
		ref, part := splitter.parts[i].ref, &splitter.parts[i].batch
		if ref == (tenantRef{}) {
			plain.addLocked(part)
			continue
		}

		name := ref.table.NameTenantLocked(ref.tenant)
		entry, reason := blocks.tenants.admit(name, enc.cfg.MaxTenants)
		if entry != nil {
			enc.addForTenantLocked(entry, part)
		} else if !enc.uncounted {
			e.dropForTenant(reason, name, part)
		}
	}
}

// dropForTenant counts the items of a tenant that is not admitted, and reports the reason.
func (e *endpoint) dropForTenant(reason string, name []byte, b *telemetry.Batch) {
	counts := wire.Counts{Samples: len(b.Samples), Histograms: len(b.Histograms), Exemplars: len(b.Exemplars)}
	e.metrics.countDropped(reason, counts)

	describe := func() string { return describeRefusal(reason, string(name), e.config.Load().MaxTenants) }
	if text := e.tenants.recordProblem(reason, describe); text != "" {
		e.Logger().Error(text)
	}
}
