package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// deliveryTimeout limits the time from the end of an outage to the arrival of its data.
const deliveryTimeout = 90 * time.Second

// checkCounts checks that every slot so far was scraped once, and that every scrape and every line
// has arrived once. A crash, if there was one, excuses its documented cost.
func (r *release) checkCounts(c crash) {
	r.t.Helper()
	r.waitForScrapes(2)

	until := time.Now()
	produced := r.readProduction(r.sources)
	served, badSlots := produced.findBadSlots(until, c)
	r.reportProblems("missed or doubled slots", badSlots)

	got := r.checkDelivery(produced, func(_ string, s testbed.Scrape) bool { return c.excusesLoss(s) })
	r.reportProblems("surplus samples", findSurplusSamples(got, c))
	r.reportProblems("doubled lines", findDoubledLines(got, c))

	lines := 0
	for _, n := range produced.lines {
		lines += n
	}
	r.logStep("checked %d slots and %d lines", served, lines)
}

// checkDelivery waits until the receiver has stored the produced data, and returns its report.
func (r *release) checkDelivery(produced production, isExcused func(string, testbed.Scrape) bool) counts.Received {
	r.t.Helper()
	var got counts.Received
	var lostScrapes, lostLines []string
	err := poll(deliveryTimeout, func() error {
		got = r.readReceived()
		lostScrapes = produced.findLostScrapes(got, isExcused)
		lostLines = produced.findLostLines(got)
		if len(lostScrapes)+len(lostLines) > 0 {
			return errors.New("data is missing")
		}
		return nil
	})

	if err != nil {
		r.reportProblems("lost scrapes", lostScrapes)
		r.reportProblems("writers with lost lines", lostLines)
	}
	return got
}

// excuseNothing is for a checkDelivery that allows no loss.
func excuseNothing(string, testbed.Scrape) bool { return false }

func (r *release) readReceived() (got counts.Received) {
	r.t.Helper()
	r.must(api.get(r.receiver.proxyPath(counts.Port, "/report"), &got))
	return got
}

// reportProblems fails the test if the list is not empty. It prints the beginning and the end of
// the sorted list, and writes all of it to a file.
func (r *release) reportProblems(subject string, list []string) {
	r.t.Helper()
	if len(list) == 0 {
		return
	}

	slices.Sort(list)
	path := filepath.Join(r.dir, strings.ReplaceAll(subject, " ", "-")+".txt")
	r.must(os.WriteFile(path, []byte(strings.Join(list, "\n")+"\n"), 0o644))

	const shown = 8
	excerpt := list
	if omitted := len(list) - 2*shown; omitted > 0 {
		gap := fmt.Sprintf("… %d more in %s", omitted, filepath.Base(path))
		excerpt = slices.Concat(list[:shown], []string{gap}, list[len(list)-shown:])
	}
	r.t.Errorf("%s %s: %d %s:\n\t%s", formatTime(time.Now()), r.namespace, len(list), subject, strings.Join(excerpt, "\n\t"))
}
