package kubernetes

import (
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube/operator"
)

// operatorArgs are the arguments of the prometheus.operator components.
type operatorArgs struct {
	Client     Client          `alloy:"client,block,optional"`
	ForwardTo  []args.Receiver `alloy:"forward_to,attr"`
	Namespaces []string        `alloy:"namespaces,attr,optional"` // of objects; empty: all

	// KubernetesRole is the discovery role for ServiceMonitors: endpoints or endpointslice. It has
	// no effect on other resources.
	KubernetesRole string `alloy:"kubernetes_role,attr,optional"`

	Isolation args.Isolation `alloy:",squash"`

	Selector   *Selector     `alloy:"selector,block,optional"` // of objects; nil: all
	Clustering *clustering   `alloy:"clustering,block,optional"`
	Rules      []*args.Rule  `alloy:"rule,block,optional"` // relabel targets before the object's rules
	Scrape     scrapeOptions `alloy:"scrape,block,optional"`
	Classes    []ScrapeClass `alloy:"scrape_class,block,optional"`

	// InformerSyncTimeout is how long the API server may take to respond before the component
	// becomes unhealthy. The component keeps retrying.
	InformerSyncTimeout time.Duration `alloy:"informer_sync_timeout,attr,optional"`
}

// serviceArgs are the arguments of prometheus.operator.servicemonitors.
type serviceArgs struct {
	Operator operatorArgs `alloy:",squash"`

	// AllowFiles lets objects refer to local files, such as certificates.
	AllowFiles bool `alloy:"allow_arbitrary_file_access,attr,optional"`

	sharesDiscovery bool // from podArgs
}

// podArgs are the arguments of prometheus.operator.podmonitors.
type podArgs struct {
	Operator operatorArgs `alloy:",squash"`

	// ShareDiscovery makes each node watch only the pods that it scrapes or would inherit.
	ShareDiscovery bool `alloy:"share_discovery,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *podArgs) SetToDefault() {
	*a = podArgs{}
	a.Operator.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *podArgs) Validate() error {
	var err error
	if a.ShareDiscovery && !a.Operator.isClustered() {
		err = errors.New("share_discovery needs clustering { enabled = true }, because each node finds only a part of the targets")
	}
	return errors.Join(a.Operator.Validate(), err)
}

// SharesDiscovery implements component.DiscoverySharer.
func (a podArgs) SharesDiscovery() bool { return a.ShareDiscovery }

func (a podArgs) toService() serviceArgs {
	return serviceArgs{Operator: a.Operator, sharesDiscovery: a.ShareDiscovery}
}

// clustering is the clustering block.
type clustering struct {
	Enabled bool `alloy:"enabled,attr"`
}

// scrapeOptions is the scrape block. It holds the settings that objects do not specify.
type scrapeOptions struct {
	Interval    time.Duration `alloy:"default_scrape_interval,attr,optional"`
	Timeout     time.Duration `alloy:"default_scrape_timeout,attr,optional"` // capped at the interval
	SampleLimit uint          `alloy:"default_sample_limit,attr,optional"`

	NativeHistograms  bool    `alloy:"scrape_native_histograms,attr,optional"`
	ClassicHistograms bool    `alloy:"scrape_classic_histograms,attr,optional"` // in addition to native ones
	ConvertToNHCB     bool    `alloy:"convert_classic_histograms_to_nhcb,attr,optional"`
	BucketLimit       uint    `alloy:"native_histogram_bucket_limit,attr,optional"`
	BucketFactor      float64 `alloy:"native_histogram_min_bucket_factor,attr,optional"`

	HonorMetadata     bool `alloy:"honor_metadata,attr,optional"`
	TypeAndUnitLabels bool `alloy:"enable_type_and_unit_labels,attr,optional"`
	StartTimestamps   bool `alloy:"start_timestamp_zero_ingestion,attr,optional"`

	CipherSuites []string `alloy:"cipher_suites,attr,optional"` // as in tls_config
}

// A Selector is a block that selects objects by their labels.
type Selector struct {
	MatchLabels map[string]string `alloy:"match_labels,attr,optional"`
	Expressions []matchExpression `alloy:"match_expression,block,optional"`
}

// matchExpression is a condition on one label.
type matchExpression struct {
	Key      string   `alloy:"key,attr"`
	Operator string   `alloy:"operator,attr"` // In, NotIn, Exists or DoesNotExist
	Values   []string `alloy:"values,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *operatorArgs) SetToDefault() {
	*a = operatorArgs{KubernetesRole: "endpoints", InformerSyncTimeout: time.Minute}
	a.Client.SetToDefault()
	a.Scrape.SetToDefault()
}

// SetToDefault sets the defaults of an object's intervals.
func (s *scrapeOptions) SetToDefault() {
	*s = scrapeOptions{Interval: time.Minute, Timeout: 10 * time.Second}
}

// SetToDefault sets the documented defaults.
func (a *serviceArgs) SetToDefault() {
	*a = serviceArgs{}
	a.Operator.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *serviceArgs) Validate() error { return a.Operator.Validate() }

// Validate reports all invalid arguments.
func (a *operatorArgs) Validate() error {
	errs := []error{a.Client.Validate(), a.Scrape.validate(), validateClasses(a.Classes)}
	if a.KubernetesRole != "endpoints" && a.KubernetesRole != "endpointslice" {
		errs = append(errs, fmt.Errorf(`kubernetes_role must be "endpoints" or "endpointslice", not %q`, a.KubernetesRole))
	}
	if a.InformerSyncTimeout <= 0 {
		errs = append(errs, errors.New(`informer_sync_timeout must be greater than 0, for instance "1m"`))
	}
	if _, err := a.Selector.Labels(); err != nil {
		errs = append(errs, fmt.Errorf("selector: %w", err))
	}
	return errors.Join(errs...)
}

// validate checks the interval, the timeout and the cipher suites.
func (s *scrapeOptions) validate() error {
	switch {
	case s.Interval < time.Millisecond:
		return fmt.Errorf("scrape > default_scrape_interval must be at least 1ms, not %s", s.Interval)
	case s.Timeout <= 0:
		return fmt.Errorf("scrape > default_scrape_timeout must be greater than 0, not %s", s.Timeout)
	}

	_, err := httpauth.ParseCipherSuites(s.CipherSuites)
	return err
}

// Labels converts s to a Kubernetes label selector. A nil Selector matches all objects.
func (s *Selector) Labels() (labels.Selector, error) {
	if s == nil {
		return labels.Everything(), nil
	}

	l := metav1.LabelSelector{MatchLabels: s.MatchLabels}
	for _, e := range s.Expressions {
		l.MatchExpressions = append(l.MatchExpressions, metav1.LabelSelectorRequirement{
			Key:      e.Key,
			Operator: metav1.LabelSelectorOperator(e.Operator),
			Values:   e.Values,
		})
	}
	return metav1.LabelSelectorAsSelector(&l)
}

// isClustered reports whether the targets are shared among the nodes of a cluster.
func (a *operatorArgs) isClustered() bool { return a.Clustering != nil && a.Clustering.Enabled }

// toDefaults converts s to the engine's type.
func (s *scrapeOptions) toDefaults() operator.Defaults {
	return operator.Defaults{
		Interval:          s.Interval,
		Timeout:           min(s.Timeout, s.Interval),
		SampleLimit:       s.SampleLimit,
		NativeHistograms:  s.NativeHistograms,
		ClassicHistograms: s.ClassicHistograms,
		ConvertToNHCB:     s.ConvertToNHCB,
		BucketLimit:       s.BucketLimit,
		BucketFactor:      s.BucketFactor,
	}
}
