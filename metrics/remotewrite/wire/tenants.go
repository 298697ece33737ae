package wire

import (
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Tenant is the number of a tenant in one Table, or 0 for none. It is valid while a series has it.
// A tenant is stored like a label, and its number is that of the pair plus one.
type Tenant uint32

// internTenantsLocked returns the numbers of names, or nil if there are none.
func (t *Table) internTenantsLocked(names []string) []Tenant {
	if !slices.ContainsFunc(names, func(name string) bool { return name != "" }) {
		return nil
	}

	tenants := make([]Tenant, t.variants)
	for v, name := range names {
		if name != "" {
			tenants[v] = Tenant(t.pairs.intern(telemetry.TenantLabel, name) + 1)
		}
	}
	return tenants
}

// hashTenants returns 0 for no tenants.
func hashTenants(tenants []Tenant) (hash uint64) {
	for _, tenant := range tenants {
		hash = (hash + uint64(tenant)) * 0x9E3779B97F4A7C15
		hash ^= hash >> 32
	}
	return hash
}

// listTenants returns the tenant of entry i in each variant, or nil if it has none.
func (t *Table) listTenants(i uint32) []Tenant {
	at := int(i) * t.variants
	if at >= len(t.tenantOf) {
		return nil
	}

	tenants := t.tenantOf[at : at+t.variants]
	if slices.Max(tenants) == 0 {
		return nil
	}
	return tenants
}

// addTenantsLocked sets the tenants of the new entry i.
func (t *Table) addTenantsLocked(i uint32, tenants []Tenant) {
	if tenants == nil {
		return
	}

	at := int(i) * t.variants
	for len(t.tenantOf) < at+t.variants {
		t.tenantOf = append(growSlowly(t.tenantOf, 1), 0)
	}
	copy(t.tenantOf[at:], tenants)
	t.tenanted++

	for _, tenant := range tenants {
		if tenant != 0 {
			t.pairs.addRef(pair(tenant - 1))
		}
	}
}

// releaseTenantsLocked undoes addTenantsLocked.
func (t *Table) releaseTenantsLocked(i uint32) {
	tenants := t.listTenants(i)
	if tenants == nil {
		return
	}

	for _, tenant := range tenants {
		if tenant != 0 {
			t.pairs.release(pair(tenant - 1))
		}
	}
	clear(tenants)
	t.tenanted--
}

// HasTenantsLocked reports whether a series has a tenant. The caller must hold the table's read lock.
func (t *Table) HasTenantsLocked() bool { return t.tenanted > 0 }

// FindTenantLocked returns the tenant of series n in a variant. The caller must hold the table's
// read lock.
func (t *Table) FindTenantLocked(n, variant int) Tenant {
	if at := n*t.variants + variant; at < len(t.tenantOf) {
		return t.tenantOf[at]
	}
	return 0
}

// CountLeadingLocked returns the number of leading samples of list that belong to v and have the
// given tenant. The caller must hold the table's read lock.
func (v View) CountLeadingLocked(list []telemetry.Sample, tenant Tenant) int {
	for i := range list {
		n, ours := v.ID.Index(list[i].Handle)
		if !ours || v.Table.FindTenantLocked(n, v.Variant) != tenant {
			return i
		}
	}
	return len(list)
}

// NameTenantLocked returns the name of a tenant, which must not be modified. The caller must hold the
// table's read lock.
func (t *Table) NameTenantLocked(tenant Tenant) []byte {
	if tenant == 0 {
		return nil
	}

	_, name := t.pairs.decodeLabel(pair(tenant - 1))
	return name
}

// ListFamiliesByTenant is like Families for the series of each tenant of a variant. The key of the
// series without a tenant is "".
func (t *Table) ListFamiliesByTenant(variant int) map[string][]telemetry.Metadata {
	t.mu.RLock()
	defer t.mu.RUnlock()

	if t.tenanted == 0 {
		return map[string][]telemetry.Metadata{"": t.families.listSorted()}
	}

	type use struct {
		tenant Tenant
		family uint32
	}
	uses := map[use]bool{}
	for n, family := range t.familyOf {
		if family != 0 && len(t.pairsLocked(n, variant)) > 0 {
			uses[use{t.FindTenantLocked(n, variant), family}] = true
		}
	}

	byTenant := map[string][]telemetry.Metadata{}
	for u := range uses {
		name := string(t.NameTenantLocked(u.tenant))
		byTenant[name] = append(byTenant[name], t.families.list[u.family])
	}
	for name, list := range byTenant {
		byTenant[name] = sortFamilies(list)
	}
	return byTenant
}
