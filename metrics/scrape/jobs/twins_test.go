package jobs

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"
)

func keepMetric(name string) *Settings {
	rule := relabel.DefaultRelabelConfig
	rule.Action = relabel.Keep
	rule.SourceLabels = model.LabelNames{model.MetricNameLabel}
	rule.Regex = relabel.MustNewRegexp(name)

	s := defaultSettings()
	s.Scrape.JobName = name
	s.Rules = []*relabel.Config{&rule}
	return s
}

func TestJobsWithEqualTargetsEachKeepTheirSeriesAcrossMoves(t *testing.T) {
	pods := upTo(20)
	x := makeJob("x", keepMetric("x"), pods...)
	runCluster(t, []*Job{x, makeJob("y", keepMetric("y"), pods...)}, func(c *testCluster) {
		c.join("d")
		synctest.Sleep(3 * interval)
		c.leave("a")
		synctest.Sleep(3 * interval)
		c.setJobs(x)
		synctest.Sleep(3 * interval)

		for _, pod := range pods {
			for series, wantMarkers := range map[string]int{"x": 0, "y": 1} {
				points, markers := c.points(pod, series), len(c.markers(pod, series))
				if len(points) < 9 || markers != wantMarkers {
					c.t.Fatalf("pod %d: %s has %d points and %d markers", pod, series, len(points), markers)
				}

				for i := 1; i < len(points)-markers; i++ {
					if step := points[i].at.Sub(points[i-1].at); step != interval {
						c.t.Errorf("pod %d: %s has a step of %s", pod, series, step)
					}
				}
			}
			if n := len(c.markers(pod, "up")); n > 0 {
				c.t.Errorf("pod %d: up has %d markers", pod, n)
			}
		}
	})
}
