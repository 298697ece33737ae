package condition

import (
	"strconv"
	"testing"
	"time"
)

func TestManyTenantsDisplaceNoOtherCause(t *testing.T) {
	list := Causes{}.With(Cause{Reason: "rare"}, time.Hour)
	for i := range 100 {
		list = list.With(Cause{Reason: "limit", Tenant: strconv.Itoa(i)}, time.Hour)
	}
	if len(list) != 1+maxTenants || list[0].Reason != "rare" || list[maxTenants].Tenant != "99" {
		t.Errorf("got %+v", list)
	}

	for i := range maxCauses {
		list = list.With(Cause{Reason: strconv.Itoa(i)}, time.Hour)
	}
	if len(list) != maxCauses || list[0].Reason != "0" {
		t.Errorf("got %+v", list)
	}
}
