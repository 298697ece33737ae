package kubernetes

import (
	"cmp"
	"errors"
	"fmt"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
)

// A ScrapeClass is a scrape_class block: settings that objects select by name.
type ScrapeClass struct {
	Name             string `alloy:"name,attr"`
	IsDefault        bool   `alloy:"default,attr,optional"` // for objects that name no class
	FallbackProtocol string `alloy:"fallback_scrape_protocol,attr,optional"`

	TLS            *classTLS           `alloy:"tls_config,block,optional"`
	Authorization  *classAuthorization `alloy:"authorization,block,optional"`
	Rules          []*args.Rule        `alloy:"relabel_rule,block,optional"`
	MetricRules    []*args.Rule        `alloy:"metric_relabel_rule,block,optional"`
	AttachMetadata *classMetadata      `alloy:"attach_metadata,block,optional"`
}

// classTLS has no inline certificates, because the operator merges only files with an object's settings.
type classTLS struct {
	CAFile             string          `alloy:"ca_file,attr,optional"`
	CertFile           string          `alloy:"cert_file,attr,optional"`
	KeyFile            string          `alloy:"key_file,attr,optional"`
	ServerName         string          `alloy:"server_name,attr,optional"`
	InsecureSkipVerify bool            `alloy:"insecure_skip_verify,attr,optional"`
	MinVersion         args.TLSVersion `alloy:"min_version,attr,optional"`
}

type classAuthorization struct {
	Type            string `alloy:"type,attr,optional"` // empty: Bearer
	CredentialsFile string `alloy:"credentials_file,attr"`
}

type classMetadata struct {
	Node bool `alloy:"node,attr,optional"`
}

// Validate reports the errors that would make each object of the class invalid.
func (c *ScrapeClass) Validate() error {
	if c.Name == "" {
		return errors.New("name must not be empty")
	}

	class := c.toOperator()
	errs := []error{class.TLSConfig.Validate(), class.Authorization.Validate()}
	if c.FallbackProtocol != "" {
		errs = append(errs, config.ScrapeProtocol(c.FallbackProtocol).Validate())
	}
	return errors.Join(errs...)
}

// validateClasses checks that at most one class applies to each object.
func validateClasses(list []ScrapeClass) error {
	for i, c := range list {
		for _, earlier := range list[:i] {
			if c.Name == earlier.Name {
				return fmt.Errorf("two scrape_class blocks have the name %q: rename one", c.Name)
			}
			if c.IsDefault && earlier.IsDefault {
				return fmt.Errorf("the scrape classes %q and %q both have default = true: remove it from one", earlier.Name, c.Name)
			}
		}
	}
	return nil
}

func convertClasses(list []ScrapeClass) (out []monitoringv1.ScrapeClass) {
	for _, c := range list {
		out = append(out, c.toOperator())
	}
	return out
}

func (c *ScrapeClass) toOperator() monitoringv1.ScrapeClass {
	out := monitoringv1.ScrapeClass{
		Name:                   c.Name,
		Default:                new(c.IsDefault),
		FallbackScrapeProtocol: nilIfEmpty(monitoringv1.ScrapeProtocol(c.FallbackProtocol)),
		Relabelings:            convertClassRules(c.Rules),
		MetricRelabelings:      convertClassRules(c.MetricRules),
	}

	if t := c.TLS; t != nil {
		out.TLSConfig = &monitoringv1.TLSConfig{
			CAFile:             t.CAFile,
			CertFile:           t.CertFile,
			KeyFile:            t.KeyFile,
			ServerName:         nilIfEmpty(t.ServerName),
			InsecureSkipVerify: new(t.InsecureSkipVerify),
			MinVersion:         nilIfEmpty(monitoringv1.TLSVersion(t.MinVersion)),
		}
	}
	if a := c.Authorization; a != nil {
		out.Authorization = &monitoringv1.Authorization{Type: a.Type, CredentialsFile: a.CredentialsFile}
	}
	if m := c.AttachMetadata; m != nil {
		out.AttachMetadata = &monitoringv1.AttachMetadata{Node: new(m.Node)}
	}
	return out
}

func convertClassRules(list []*args.Rule) (out []monitoringv1.RelabelConfig) {
	for _, r := range args.Rules(list) {
		rule := monitoringv1.RelabelConfig{
			Separator:   new(r.Separator),
			TargetLabel: r.TargetLabel,
			Modulus:     int64(r.Modulus),
			Replacement: new(r.Replacement),
			Action:      string(r.Action),
		}
		for _, name := range r.SourceLabels {
			rule.SourceLabels = append(rule.SourceLabels, monitoringv1.LabelName(name))
		}

		// For the operator an empty expression is the default one, which keepequal requires.
		if r.Regex != relabel.DefaultRelabelConfig.Regex {
			rule.Regex = cmp.Or(r.Regex.String(), "(?:)")
		}
		out = append(out, rule)
	}
	return out
}

func nilIfEmpty[T ~string](text T) *T {
	if text == "" {
		return nil
	}
	return &text
}
