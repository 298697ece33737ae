package history

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

var midnight = time.Date(2027, 1, 9, 0, 0, 0, 0, time.UTC)

// A phase is a number of equal samples, in which node a has a job.
type phase struct {
	samples int
	count   jobCount
	edit    func(*poll.Result[nodeJobs])
}

func scrape(samples, targets int, series float64) phase {
	return phase{samples: samples, count: jobCount{Name: "shop", Inputs: targets, Measured: targets, Volume: series}}
}

func read(samples int, rate float64) phase {
	return phase{samples: samples, count: jobCount{Name: "shop", IsLog: true, Inputs: 1, Measured: 1, Volume: rate, IsLocal: true}}
}

func (p phase) with(edit func(*poll.Result[nodeJobs])) phase {
	p.edit = edit
	return p
}

// play returns the texts of all notes that the phases cause, and of those that remain at the end.
func play(events []fleet.Event, phases ...phase) (all, current []string) {
	var w jobWatch
	now := midnight
	for _, p := range phases {
		for range p.samples {
			own := nodeJobs{IsWorking: true, IsSettled: true}
			if p.count.Inputs > 0 {
				own.Jobs = []jobCount{p.count}
			}
			polled := poll.Result[nodeJobs]{Responses: []poll.Response[nodeJobs]{
				{Node: "a", Value: own},
				{Node: "b", Value: nodeJobs{IsWorking: true, IsSettled: true}},
			}}
			if p.edit != nil {
				p.edit(&polled)
			}

			var noted []fleet.Event
			w, noted = w.observe(newSample(polled, now), events)
			for _, e := range noted {
				all = append(all, e.Text)
			}
			now = now.Add(roundInterval)
		}
	}

	for _, p := range w.listNotes(now) {
		current = append(current, p.Text)
	}
	return all, current
}

func TestChangedJobGetsOneNote(t *testing.T) {
	f := func(want string, phases ...phase) {
		t.Helper()
		all, current := play(nil, phases...)
		if !slices.Equal(all, []string{want}) || !slices.Equal(current, all) {
			t.Errorf("got %q, of which %q remain; want %q", all, current, want)
		}
	}

	f("job shop has vanished, as first seen at 00:01:00 UTC: it last had 6 targets", scrape(4, 6, 600), scrape(2, 0, 0))
	f("job shop has gone quiet, as first seen at 00:01:00 UTC: from 600 to 0 series", scrape(4, 6, 600), scrape(20, 6, 0))
	f("job shop has multiplied, as first seen at 00:01:00 UTC: from 60 to 600 series", scrape(4, 6, 60), scrape(20, 6, 600))
	f("job shop has multiplied, as first seen at 00:01:30 UTC: from 62 to 600 series", scrape(4, 6, 60), scrape(1, 6, 240), scrape(1, 6, 420), scrape(2, 6, 600))
	f("job shop has gone quiet, as first seen at 00:01:00 UTC: from 20 to 0 lines/s", read(4, 20), read(2, 0))
	f("job shop has multiplied, as first seen at 00:01:00 UTC: from 20 to 190 lines/s", read(4, 20), read(2, 190))
	f("job shop has vanished, as first seen at 00:01:00 UTC: it last had 1 log", read(4, 20), phase{samples: 2})
	f("job shop has vanished, as first seen at 00:07:00 UTC: it last had 1 target", phase{samples: 4}, scrape(24, 1, 60), phase{samples: 2})
}

func TestOrdinaryChangesGetNoNote(t *testing.T) {
	f := func(name string, phases ...phase) {
		t.Helper()
		if all, _ := play(nil, phases...); len(all) > 0 {
			t.Errorf("%s: %q", name, all)
		}
	}
	usual := scrape(40, 6, 600)
	gone := phase{samples: 40}
	removeNode := func(r *poll.Result[nodeJobs]) { r.Responses = r.Responses[1:] }

	f("scaling", usual, scrape(40, 18, 1800), scrape(40, 3, 300))
	f("missed in one sample", usual, phase{samples: 1}, usual)
	f("silent node", usual, gone.with(func(r *poll.Result[nodeJobs]) { r.Silent = []fleet.Silent{{Name: "c"}} }))
	f("stopping node", usual, gone.with(func(r *poll.Result[nodeJobs]) { r.Responses[0].Value.IsWorking = false }))
	f("moving targets", usual, gone.with(func(r *poll.Result[nodeJobs]) { r.Responses[1].Value.IsSettled = false }))
	f("absent node with local logs", read(40, 20), gone.with(removeNode), read(4, 20))
	f("targets await a scrape", usual, phase{samples: 20, count: jobCount{Name: "shop", Inputs: 6, Measured: 1, Volume: 5}})
	f("targets are down", usual, phase{samples: 20, count: jobCount{Name: "shop", Inputs: 6, Down: 6}})
	f("first scrapes", phase{samples: 3, count: jobCount{Name: "shop", Inputs: 60, Measured: 1, Volume: 100}}, scrape(9, 60, 6000))
	f("batch job", gone, scrape(12, 1, 60), gone, scrape(12, 1, 60), gone)
	f("backlog at the start", read(1, 5000), read(40, 20))
	f("burst", read(40, 2), read(1, 500), read(40, 2))
	f("idle log with a batch", read(40, 0), read(8, 100), read(40, 0), read(8, 100), read(40, 0))
	f("rare lines", read(3, 0.07), read(12, 0), read(1, 0.07), read(12, 0))
	f("small rise", read(40, 0.2), read(40, 5))
}

func TestJobThatPausesRegularlyIsNotedOnlyOnce(t *testing.T) {
	cycle := []phase{scrape(40, 1, 60), {samples: 200}}
	if all, _ := play(nil, slices.Repeat(cycle, 5)...); len(all) != 1 {
		t.Errorf("got %q", all)
	}
}

func TestNoteEndsWithRecoveryOrAfterAnHour(t *testing.T) {
	f := func(phases ...phase) {
		t.Helper()
		if all, current := play(nil, phases...); len(all) != 1 || len(current) != 0 {
			t.Errorf("got %q, of which %q remain", all, current)
		}
	}

	f(scrape(4, 6, 600), phase{samples: 4}, scrape(1, 6, 600))
	f(scrape(4, 6, 600), phase{samples: 250})
	f(scrape(4, 6, 60), scrape(600, 6, 600))
}

func TestNoteNamesTheChangeBeforeIt(t *testing.T) {
	f := func(reloaded time.Duration, want string) {
		t.Helper()
		events := []fleet.Event{{At: midnight.Add(reloaded), Node: "b", Kind: fleet.EventReloaded}}
		all, _ := play(events, scrape(40, 6, 600), phase{samples: 4})
		if len(all) != 1 || !strings.HasSuffix(all[0], want) {
			t.Errorf("got %q; want the end %q", all, want)
		}
	}

	f(590*time.Second, "6 targets; before that, b reloaded its configuration at 00:09:50 UTC")
	f(time.Minute, "6 targets")
	f(605*time.Second, "6 targets")
}
