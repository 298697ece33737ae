package remote

import (
	"context"
	"encoding/binary"
	"errors"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/queue"
)

// kindTenant is added to the kind of a record that has a tenant. Its payload is
//
//	| length uvarint | tenant | the payload of a record without a tenant |
const kindTenant uint8 = 0x10

var errNoTenant = errors.New("record has no tenant")

func appendTenantHeader(dst []byte, tenant string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(tenant))), tenant...)
}

// addTenant returns rec with a tenant.
func addTenant(tenant string, rec queue.Record) queue.Record {
	payload := make([]byte, 0, binary.MaxVarintLen16+len(tenant)+len(rec.Payload))
	rec.Payload = append(appendTenantHeader(payload, tenant), rec.Payload...)
	rec.Kind |= kindTenant
	return rec
}

// cutTenant is the inverse of addTenant. The results share the memory of rec.
func cutTenant(rec queue.Record) (tenant []byte, rest queue.Record, err error) {
	size, head := binary.Uvarint(rec.Payload)
	isComplete := head > 0 && size <= uint64(len(rec.Payload)-head)
	if rec.Kind&kindTenant == 0 || !isComplete || size == 0 {
		return nil, rec, errNoTenant
	}

	tenant = rec.Payload[head : head+int(size)]
	rec.Payload = rec.Payload[head+int(size):]
	rec.Kind &^= kindTenant
	return tenant, rec, nil
}

// readTenant implements writer.Protocol.Tenant.
func readTenant(rec queue.Record) (string, bool) {
	tenant, _, err := cutTenant(rec)
	return string(tenant), err == nil
}

// A tenantSignal is the deliver.Signal of a companion. It adds tenants to that of an endpoint.
type tenantSignal struct{ e *endpoint }

// Open implements deliver.Signal.
func (s tenantSignal) Open(rec queue.Record) (items int, err error) {
	_, rest, err := cutTenant(rec)
	if err != nil {
		return 0, err
	}
	return s.e.Open(rest)
}

// Post sends records of one tenant.
func (s tenantSignal) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	first, _ := readTenant(recs[0])
	list := make([]queue.Record, len(recs))
	for i, rec := range recs {
		tenant, rest, err := cutTenant(rec)
		if err != nil {
			return deliver.Answer{Outcome: deliver.Rejected, Code: deliver.UnreadableReason, Text: err.Error()}
		}
		if string(tenant) != first {
			panic("BUG: a request has records of several tenants")
		}
		list[i] = rest
	}

	return s.e.postForTenant(ctx, first, list, try)
}

// Cut splits records into series. Equal labels of different tenants are different series.
func (s tenantSignal) Cut(recs []queue.Record) (list []deliver.Piece, err error) {
	for _, rec := range recs {
		tenant, rest, err := cutTenant(rec)
		if err != nil {
			return list, err
		}
		pieces, err := s.e.Cut([]queue.Record{rest})
		if err != nil {
			return list, err
		}

		name := string(tenant)
		salt := xxhash.Sum64(tenant) << 1 // the lowest bit keeps a group from becoming 0
		for _, p := range pieces {
			p.Tenant = name
			p.Series ^= salt
			if p.Group != 0 {
				p.Group ^= salt
			}
			list = append(list, p)
		}
	}
	return list, nil
}

// Join is the inverse of Cut.
func (s tenantSignal) Join(pieces []deliver.Piece) queue.Record {
	for _, p := range pieces {
		if p.Tenant != pieces[0].Tenant {
			panic("BUG: a record has series of several tenants")
		}
	}
	return addTenant(pieces[0].Tenant, s.e.Join(pieces))
}

// Name returns the labels and the tenant of a series.
func (s tenantSignal) Name(p deliver.Piece) string {
	return s.e.Name(p) + " of tenant " + strconv.Quote(p.Tenant)
}

// Dropped implements deliver.Signal.
func (s tenantSignal) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		tenant, rest, err := cutTenant(rec)
		s.e.Dropped([]queue.Record{rest}, reason)
		if err == nil {
			s.e.tenants.countDropped(string(tenant), reason, int64(rec.Items))
		}
	}
}

// A tenantSplitter is the deliver.Splitter of queues that have one tenant.
type tenantSplitter struct{}

// ListRuns implements deliver.Splitter.
func (tenantSplitter) ListRuns(list []deliver.Run, rec queue.Record) ([]deliver.Run, error) {
	_, rest, err := cutTenant(rec)
	if err != nil {
		return list, err
	}
	return splitter{}.ListRuns(list, rest)
}

// Split implements deliver.Splitter.
func (tenantSplitter) Split(rec queue.Record, targets []int, n int) ([]queue.Record, error) {
	tenant, rest, err := cutTenant(rec)
	if err != nil {
		return nil, err
	}

	parts, err := splitter{}.Split(rest, targets, n)
	for i := range parts {
		parts[i] = addTenant(string(tenant), parts[i])
	}
	return parts, err
}
