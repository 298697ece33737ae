package condition

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestConditionsKeepTheirStartUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		f := func(want ...Condition) {
			t.Helper()
			if got := s.List(); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}

		start := time.Now().Round(0)
		loss := Condition{Code: InputLost, Since: start}
		a := Condition{Code: InputUnreadable, Endpoint: "a", Since: start}
		s.Record(loss)
		s.Replace(InputUnreadable, []Condition{{Endpoint: "a"}, {Endpoint: "b"}})

		time.Sleep(EventPeriod - time.Second)
		s.Replace(InputUnreadable, []Condition{{Endpoint: "a"}})
		f(loss, a)

		time.Sleep(time.Second)
		f(a)

		s.Clear(InputUnreadable, "a")
		f()
	})
}

func TestManyConditionsOfOneCodeDoNotHideAnother(t *testing.T) {
	var s Set
	for i := range 2 * maxPerCode {
		s.Raise(Condition{Code: InputInvalid, Endpoint: strconv.Itoa(i)})
	}
	s.Raise(Condition{Code: StorageDamaged})

	if got := len(s.List()); got != maxPerCode+1 {
		t.Errorf("got %d conditions, want %d", got, maxPerCode+1)
	}
}
