package owner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// randomPlacedView returns a View in which members, loans, rules and the quorum change within a minute.
func randomPlacedView(rnd *rand.Rand, locators []Locator) View {
	at := func() time.Time { return time.Unix(int64(rnd.IntN(60)), 0) }
	members := placeMembers(1+rnd.IntN(20), Locality(rnd.IntN(3)))
	sharing := []Period{{}, {From: time.Unix(0, 0)}}[rnd.IntN(2)]

	for i := range members {
		m := &members[i]
		m.Sharing = sharing
		switch rnd.IntN(100) {
		case 0:
			m.Locality = LocalityOff
		case 1:
			m.KnowsFetchKeys = false
		case 2:
			m.Foreign = true
		case 3:
			m.Sharing = Period{From: at()}
		}

		next := *m
		next.From = at()
		next.Zone = fmt.Sprint("z", rnd.IntN(3))
		switch rnd.IntN(7) {
		case 0:
			m.From = at()
		case 1:
			m.Until = at()
		case 2:
			m.Until = at()
			members = append(members, next)
		}
	}

	var loans []Loan
	for range rnd.IntN(20) {
		loans = append(loans, Loan{
			At:     locators[rnd.IntN(len(locators))].Fetch,
			Holder: members[rnd.IntN(len(members))].Name,
			From:   at(),
			Until:  at(),
			Zone:   []string{"", "z0", "z1"}[rnd.IntN(3)],
		})
	}
	return NewView(members...).WithLoans(loans).WithQuorum(Quorum{Size: rnd.IntN(8), Timeout: 20 * time.Second})
}

func TestOwnerAndSuccessorChangeOnlyAtTheDatesOfTheirLocator(t *testing.T) {
	locators, topology := placePods(1)
	locators = locators[:40]
	for i := range locators {
		locators[i].Fetch = StringKey(fmt.Sprint("fetch", i))
		locators[i].Foreign = StringKey(fmt.Sprint("foreign", i))
		if i >= 30 {
			locators[i].Place = Place{}
		}
	}

	from, to := time.Unix(5, 0), time.Unix(50, 0)
	for seed := range uint64(testenv.Pick(150, 5000)) {
		v := randomPlacedView(rand.New(rand.NewPCG(seed, 2)), locators).WithTopology(topology)
		datesOf := v.EffectiveTimesByLocator(from, to)
		findBoth := func(s Locator, at time.Time) [2]Member {
			first, _ := v.OwnerOf(s, at)
			second, _ := v.SuccessorOf(s, at)
			return [2]Member{first, second}
		}

		for i, s := range locators {
			dates := datesOf(s)
			for _, at := range v.EffectiveTimes(from, to) {
				_, isListed := slices.BinarySearchFunc(dates, at, time.Time.Compare)
				if !isListed && findBoth(s, at.Add(-1)) != findBoth(s, at) {
					t.Fatalf("seed %d: target %d moves at %s, which is not in %v", seed, i, at, dates)
				}
			}
		}
	}
}

func TestDatesOfALocatorDoNotGrowWithTheCluster(t *testing.T) {
	f := func(nodes int, l Locality) {
		t.Helper()
		members := placeMembers(nodes, l)
		for i := 0; i < nodes; i += 10 {
			members[i].Until = placedAt.Add(time.Duration(1+i) * time.Millisecond)
		}

		locators, topology := placePods(1)
		datesOf := NewView(members...).WithTopology(topology).EffectiveTimesByLocator(placedAt, placedAt.Add(time.Hour))
		total := 0
		for _, s := range locators {
			total += len(datesOf(s))
		}

		// A target depends on the node on its host and on two in the ring, and a tenth of them leave.
		if total > len(locators)/2 {
			t.Errorf("%d nodes, locality %s: %d dates for %d targets", nodes, l, total, len(locators))
		}
	}
	f(100, LocalityHost)
	f(1000, LocalityHost)
	f(1000, LocalityOff)
}
