package github

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	repositoryLabels = []string{"repo", "user", "private", "fork", "archived", "license", "language"}

	starsDesc      = prometheus.NewDesc("github_repo_stars", "Total number of Stars for given repository", repositoryLabels, nil)
	forksDesc      = prometheus.NewDesc("github_repo_forks", "Total number of forks for given repository", repositoryLabels, nil)
	watchersDesc   = prometheus.NewDesc("github_repo_watchers", "Total number of watchers/subscribers for given repository", repositoryLabels, nil)
	sizeDesc       = prometheus.NewDesc("github_repo_size_kb", "Size in KB for given repository", repositoryLabels, nil)
	openIssuesDesc = prometheus.NewDesc("github_repo_open_issues", "Total number of open issues for given repository", repositoryLabels, nil)
	pullsDesc      = prometheus.NewDesc("github_repo_pull_request_count", "Total number of pull requests for given repository", repositoryLabels[:2], nil)
	downloadsDesc  = prometheus.NewDesc("github_repo_release_downloads", "Download count for a given release",
		[]string{"repo", "user", "release", "name", "tag", "created_at"}, nil)

	rateLimitDesc     = prometheus.NewDesc("github_rate_limit", "Number of API queries allowed in a 60 minute window", nil, nil)
	rateRemainingDesc = prometheus.NewDesc("github_rate_remaining", "Number of API queries remaining in the current window", nil, nil)
	rateResetDesc     = prometheus.NewDesc("github_rate_reset", "The time at which the current rate limit window resets in UTC epoch seconds", nil, nil)
)

// A duplicatePolicy decides between two series with the same name and labels.
type duplicatePolicy bool

const (
	skipDuplicate    duplicatePolicy = false
	replaceDuplicate duplicatePolicy = true
)

type seriesKey struct {
	desc   *prometheus.Desc
	labels string
}

// A seriesSet is the result of one scrape. It must be complete before it is collected.
type seriesSet struct {
	mu        sync.Mutex
	metrics   map[seriesKey]prometheus.Metric
	usedBytes int // includes duplicates, so that a server cannot repeat a page without limit
}

func newSeriesSet() *seriesSet { return &seriesSet{metrics: map[seriesKey]prometheus.Metric{}} }

func (s *seriesSet) addRepository(r repository, pulls float64, policy duplicatePolicy) error {
	labels := []string{
		r.Name,
		r.Owner.Login,
		strconv.FormatBool(r.Private),
		strconv.FormatBool(r.Fork),
		strconv.FormatBool(r.Archived),
		r.License.Key,
		r.Language,
	}
	return cmp.Or(
		s.add(starsDesc, r.Stars, labels, policy), s.add(forksDesc, r.Forks, labels, policy),
		s.add(watchersDesc, r.Watchers, labels, policy), s.add(sizeDesc, r.Size, labels, policy),
		s.add(openIssuesDesc, r.OpenIssues-pulls, labels, policy), s.add(pullsDesc, pulls, labels[:2], policy),
	)
}

func (s *seriesSet) addRelease(r repository, v release) error {
	for _, a := range v.Assets {
		if err := s.add(downloadsDesc, a.Downloads, []string{r.Name, r.Owner.Login, v.Name, a.Name, v.Tag, a.CreatedAt}, skipDuplicate); err != nil {
			return err
		}
	}
	return nil
}

func (s *seriesSet) add(desc *prometheus.Desc, value float64, labels []string, policy duplicatePolicy) error {
	metric, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	if err != nil {
		return err
	}

	key := seriesKey{desc, strings.Join(labels, "\xff")}
	s.mu.Lock()
	defer s.mu.Unlock()

	// The key and the metric each hold the label values.
	s.usedBytes += bytesPerSeries + 2*len(key.labels)
	if s.usedBytes > maxSeriesBytes {
		return fmt.Errorf("the series need more than %d MiB", maxSeriesBytes>>20)
	}

	if policy == replaceDuplicate || s.metrics[key] == nil {
		s.metrics[key] = metric
	}
	return nil
}

// Describe implements prometheus.Collector. The collector is unchecked.
func (*seriesSet) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *seriesSet) Collect(ch chan<- prometheus.Metric) {
	for _, metric := range s.metrics {
		ch <- metric
	}
}
