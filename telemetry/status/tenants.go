package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// MaxNamedFailures is the number of tenants that FailingTenants names.
const MaxNamedFailures = 20

// FailingTenants describes the tenants of an Endpoint whose requests fail and are retried, while the
// receiver accepts those of other tenants, or gives them another error. It is immutable.
type FailingTenants struct {
	Count int             `json:"count"`
	Since time.Time       `json:"since"` // the start of the oldest failure
	First []TenantFailure `json:"first"` // at most MaxNamedFailures, the newest first

	AreAll bool `json:"all,omitempty"` // no other tenant is delivered
}

// A TenantFailure is the last error of a tenant.
type TenantFailure struct {
	Name string `json:"name"` // empty: the items without a tenant
	Err  string `json:"error"`

	Since   time.Time         `json:"since,omitzero"`
	Failure condition.Failure `json:"failure,omitzero"` // Err as a value
}

// NewFailingTenants summarises the failures of different tenants, which it sorts. If they are too many,
// it still names a tenant for each status.
func NewFailingTenants(list []TenantFailure) *FailingTenants {
	slices.SortFunc(list, func(a, b TenantFailure) int { return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Name, b.Name)) })

	unnamed := map[int]bool{} // statuses
	for _, t := range list {
		unnamed[t.Failure.Status] = true
	}

	f := &FailingTenants{Count: len(list)}
	for _, t := range list {
		hasRoom := len(f.First)+len(unnamed) < MaxNamedFailures
		if hasRoom || (unnamed[t.Failure.Status] && len(f.First) < MaxNamedFailures) {
			f.First = append(f.First, t)
			delete(unnamed, t.Failure.Status)
		}
		f.Since = t.Since
	}
	return f
}

// Has reports whether f, which may be nil, names a tenant.
func (f *FailingTenants) Has(name string) bool {
	return f != nil && slices.ContainsFunc(f.First, func(t TenantFailure) bool { return t.Name == name })
}

// Plus returns the tenants that fail in either of two queues or nodes. Each may be nil.
func (f *FailingTenants) Plus(o *FailingTenants) *FailingTenants {
	if f == nil || o == nil {
		return cmp.Or(f, o)
	}

	further := slices.DeleteFunc(slices.Clone(o.First), func(t TenantFailure) bool { return f.Has(t.Name) })
	if len(further) == 0 && o.Count <= f.Count {
		return f
	}

	sum := NewFailingTenants(slices.Concat(f.First, further))
	sum.Count = max(sum.Count, f.Count, o.Count) // those without a name may be the same
	sum.Since = slices.MinFunc([]time.Time{f.Since, o.Since}, time.Time.Compare)
	sum.AreAll = f.AreAll && o.AreAll
	return sum
}
