package receive

import "fmt"

// publishSamples publishes a live debugging line for each sample of the series at the given indexes
// of list.
func (s *receiverState) publishSamples(list []series, indexes []int) {
	feed := s.conf.Live
	if !feed.Watched() {
		return
	}

	for _, i := range indexes {
		item := &list[i]
		publish := func(t int64, value any) {
			feed.Publish(func() string {
				return fmt.Sprintf("sample: ts=%d, labels=%s, value=%v", t, item.labels, value)
			})
		}

		for _, p := range item.samples {
			publish(p.t, p.v)
		}
		for _, p := range item.histograms {
			if p.H != nil {
				publish(p.T, p.H)
			} else {
				publish(p.T, p.FH)
			}
		}
	}
}
