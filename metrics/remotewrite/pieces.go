package remotewrite

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// Cut splits records into series, usually with one sample each.
func (e *endpoint) Cut(recs []queue.Record) (list []deliver.Piece, err error) {
	for _, rec := range recs {
		if rec.Kind&^kindTenant == wire.KindMetadata1 {
			list = append(list, deliver.Piece{Time: rec.MaxTime, Of: rec})
			continue
		}

		tenant, r, err := openRecord(rec)
		if err != nil {
			return list, err
		}
		series, err := wire.Cut(r.Kind, r.Body)
		if err != nil {
			return list, err
		}

		list = appendPieces(list, string(tenant), series)
	}
	return list, nil
}

func appendPieces(list []deliver.Piece, tenant string, series []wire.Series) []deliver.Piece {
	mask := hashTenant(tenant)
	list = slices.Grow(list, len(series))

	for _, one := range series {
		target, name := one.Target()
		list = append(list, deliver.Piece{
			Series: one.Key() ^ mask,
			Time:   one.Newest(),
			Of:     one,
			Group:  target ^ mask,
			Family: xxhash.Sum64(name),
			Report: string(name) == "up" || bytes.HasPrefix(name, []byte("scrape_")),
			Tenant: tenant,
		})
	}
	return list
}

// Join is the inverse of Cut.
func (e *endpoint) Join(pieces []deliver.Piece) queue.Record {
	if rec, whole := pieces[0].Of.(queue.Record); whole {
		return rec
	}

	list := make([]wire.Series, len(pieces))
	for i, p := range pieces {
		if p.Tenant != pieces[0].Tenant {
			panic("BUG: a record has series of several tenants")
		}
		list[i] = p.Of.(wire.Series)
	}
	return addTenant(pieces[0].Tenant, wire.Join(list))
}

// Name returns the labels and the tenant of a series.
func (e *endpoint) Name(p deliver.Piece) string {
	one, isSeries := p.Of.(wire.Series)
	switch {
	case !isSeries:
		return "metadata"
	case p.Tenant == "":
		return one.String()
	}
	return one.String() + " of tenant " + strconv.Quote(p.Tenant)
}

// Dropped counts records that are removed from the queue for the given reason.
func (e *endpoint) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		tenant, r, err := openRecord(rec)
		if len(tenant) > 0 {
			e.tenants.countDropped(string(tenant), reason, int64(rec.Items))
		}

		switch {
		case err != nil:
			e.metrics.rejected.WithLabelValues(reason).Add(float64(rec.Items))
		case reason == deliver.TooOldReason:
			e.metrics.countDropped(reason, r.Counts)
		default:
			e.metrics.countFailed(r.Counts, reason)
		}
	}
}

// IsRejected reports whether the receiver of the nth endpoint is known to reject a series with these final labels.
func (w *Writer) IsRejected(n int, series telemetry.Labels, tenant string) bool {
	endpoints := w.state.Load().endpoints
	return n < len(endpoints) && endpoints[n].IsRejected(wire.HashLabels(series)^hashTenant(tenant))
}
