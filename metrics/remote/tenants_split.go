package remote

import (
	"github.com/divvy-collector/divvy/metrics/remote/wire"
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

// visitByTenant calls visit with parts of b that have one tenant each. The items of a series stay
// in order.
func (e *encoder) visitByTenant(b *telemetry.Batch, visit func(tenantRef, telemetry.Batch)) {
	if len(b.Histograms)+len(b.Exemplars)+len(b.Starts) > 0 {
		refs, parts := e.groupByTenant(b)
		for _, ref := range refs {
			visit(ref, *parts[ref])
		}
		return
	}

	// Plain samples need no copy.
	for rest := b.Samples; len(rest) > 0; {
		ref := e.findTenant(rest[0].Handle)
		n := 1
		for n < len(rest) && e.findTenant(rest[n].Handle) == ref {
			n++
		}

		visit(ref, telemetry.Batch{Samples: rest[:n]})
		rest = rest[n:]
	}
}

// groupByTenant returns the tenants of b in the order of their first items, and the items of each.
func (e *encoder) groupByTenant(b *telemetry.Batch) (refs []tenantRef, parts map[tenantRef]*telemetry.Batch) {
	parts = map[tenantRef]*telemetry.Batch{}
	var last *telemetry.Batch
	var lastRef tenantRef

	findPart := func(h telemetry.Handle) *telemetry.Batch {
		ref := e.findTenant(h)
		if last != nil && ref == lastRef {
			return last
		}

		if parts[ref] == nil {
			parts[ref] = &telemetry.Batch{}
			refs = append(refs, ref)
		}
		last = parts[ref]
		lastRef = ref
		return last
	}

	starts := b.Starts
	for i, s := range b.Samples {
		part := findPart(s.Handle)
		if len(starts) > 0 && starts[0].Index <= i {
			part.Starts = append(part.Starts, telemetry.Start{Index: len(part.Samples), T: starts[0].T})
			starts = starts[1:]
		}
		part.Samples = append(part.Samples, s)
	}

	for _, s := range b.Histograms {
		part := findPart(s.Handle)
		part.Histograms = append(part.Histograms, s)
	}
	for _, s := range b.Exemplars {
		part := findPart(s.Handle)
		part.Exemplars = append(part.Exemplars, s)
	}
	return refs, parts
}

// appendByTenant encodes the items of b that have a tenant into the blocks of the companion e, and
// the others with plain. The caller must hold the locks that plain needs.
func (e *endpoint) appendByTenant(plain *encoder, b *telemetry.Batch) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	switch {
	case e.stopped:
		return errStopped
	case e.blocks.pending > maxPending:
		e.metrics.droppedSamples.WithLabelValues("full").Add(float64(len(b.Samples)))
		return errBusy
	}

	defer e.scheduleCommitLocked(e.blocks.pending)
	e.encodeByTenant(plain, b, &e.blocks)
	if e.blocks.pending > 0 {
		e.Require()
	}
	return nil
}

// encodeByTenant encodes the items of b that have a tenant into blocks, for the companion e, and the
// others with plain.
func (e *endpoint) encodeByTenant(plain *encoder, b *telemetry.Batch, blocks *blockSet) {
	enc := *plain
	enc.blocks = blocks
	enc.lane = 0
	enc.kind = e.recordKind()

	plain.visitByTenant(b, func(ref tenantRef, part telemetry.Batch) {
		if ref == (tenantRef{}) {
			plain.addLocked(&part)
			return
		}

		name := ref.table.NameTenantLocked(ref.tenant)
		entry, reason := blocks.tenants.admit(name, enc.cfg.MaxTenants)
		if entry != nil {
			enc.addForTenantLocked(entry, &part)
		} else if !enc.uncounted {
			e.dropForTenant(reason, name, &part)
		}
	})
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
