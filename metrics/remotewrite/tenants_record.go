package remotewrite

import (
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// kindTenant is added to the kind of a record that has a tenant. Its payload is
//
//	| length uvarint | tenant | the payload of a record without a tenant |
const kindTenant uint8 = 0x10

var errNoTenant = errors.New("record has no tenant")

func appendTenantHeader(dst []byte, tenant string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(tenant))), tenant...)
}

// addTenant returns rec with a tenant, unless that is empty.
func addTenant(tenant string, rec queue.Record) queue.Record {
	if tenant == "" {
		return rec
	}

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

func hasTenant(rec queue.Record) bool { return rec.Kind&kindTenant != 0 }

// readTenant implements deliver.Config.Tenant.
func readTenant(rec queue.Record) string {
	tenant, _, _ := cutTenant(rec) // an unreadable record is dropped
	return string(tenant)
}

// openRecord parses a record with or without a tenant. The results share the memory of rec.
func openRecord(rec queue.Record) (tenant []byte, r wire.Record, err error) {
	if hasTenant(rec) {
		tenant, rec, err = cutTenant(rec)
		if err != nil {
			return nil, r, err
		}
	}

	r, err = wire.OpenRecord(rec)
	return tenant, r, err
}

// hashTenant returns the mask that distinguishes equal labels of different tenants. Its lowest bit is
// clear, so that it cannot turn a group into 0.
func hashTenant(tenant string) uint64 {
	if tenant == "" {
		return 0
	}
	return xxhash.Sum64String(tenant) << 1
}
