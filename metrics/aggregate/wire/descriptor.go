package wire

import (
	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// MaxDescriptorBytes limits an encoded Descriptor. A descriptor is never divided, so it must fit into one
// request.
const MaxDescriptorBytes = 256 << 10

// A Descriptor has everything that the owner of a group needs to write it, so owners need no rules.
// Its encoding is a sequence of strings, except for the byte of IsPreview:
//
//	function  family type unit help │ preview label (name value)*
//	                                └ hashed for the GroupID
//
// The function is not hashed, so gauges with equal labels are one group and have one writer.
type Descriptor struct {
	Function  aggregation.Function
	Metadata  telemetry.Metadata // of the inputs; zero if it is unknown
	IsPreview bool
	Label     string        // the name of the label that marks the output
	Labels    labels.Labels // that the rule keeps
}

func appendAttributes(b []byte, function aggregation.Function, md *telemetry.Metadata) []byte {
	if md == nil {
		md = &telemetry.Metadata{}
	}
	for _, s := range []string{string(function), md.Family, string(md.Type), md.Unit, md.Help} {
		b = AppendString(b, s)
	}
	return b
}

// skipAttributes reads the result of appendAttributes.
func skipAttributes(d *Decoder) {
	const attributes = 5
	for range attributes {
		d.Bytes()
	}
}

// copyHashedPart returns the part of a descriptor that is hashed for the GroupID.
func copyHashedPart(descriptor string) []byte {
	b := []byte(descriptor)
	d := NewDecoder(b)
	skipAttributes(&d)
	return b[len(b)-d.Len():]
}

// ForFloats is the inverse of ForHistogram for the group with the given descriptor.
func (id GroupID) ForFloats(descriptor string) GroupID {
	if id.Kind() != Native {
		return id
	}
	return newGroupID(id.Shard(), xxhash.Sum64(copyHashedPart(descriptor)), Counter)
}

func appendNaming(b []byte, rule *aggregation.Rule) []byte {
	var preview byte
	if rule.Preview {
		preview = 1
	}
	return AppendString(append(b, preview), rule.Without[0])
}

func appendLabel(b []byte, name, value string) []byte {
	return AppendString(AppendString(b, name), value)
}

// DecodeDescriptor decodes Identity.Descriptor.
func DecodeDescriptor(text string) (Descriptor, error) {
	if len(text) > MaxDescriptorBytes {
		return Descriptor{}, ErrMalformed
	}

	d := NewDecoder([]byte(text))
	desc := Descriptor{
		Function:  aggregation.Function(d.Text()),
		Metadata:  telemetry.Metadata{Family: d.Text(), Type: model.MetricType(d.Text()), Unit: d.Text(), Help: d.Text()},
		IsPreview: d.Byte() != 0,
		Label:     d.Text(),
		Labels:    decodeLabels(&d),
	}
	if desc.Label == "" {
		d.Fail()
	}
	return desc, d.Finish()
}

// decodeLabels reads labels up to the end of the data.
func decodeLabels(d *Decoder) labels.Labels {
	b := labels.NewScratchBuilder(8)
	for d.Len() > 0 {
		b.Add(d.Text(), d.Text())
	}
	b.Sort()
	return b.Labels()
}

// InputLabels returns the labels of the input with the given Identity.Removed.
func (desc Descriptor) InputLabels(removed string) labels.Labels {
	d := NewDecoder([]byte(removed))
	b := labels.NewBuilder(desc.Labels)
	for d.Len() > 0 {
		b.Set(d.Text(), d.Text())
	}
	return b.Labels()
}

// OutputLabels returns the labels of a group in a run. A gauge has the same labels in all runs.
func (desc Descriptor) OutputLabels(id GroupID, run string) labels.Labels {
	b := labels.NewBuilder(desc.Labels)
	if desc.IsPreview {
		b.Set(model.MetricNameLabel, desc.Labels.Get(model.MetricNameLabel)+aggregation.PreviewSuffix)
	}

	if id.Kind() == Gauge || run == "" {
		b.Set(desc.Label, "aggregated")
	} else {
		b.Set(desc.Label, "aggregated-"+run)
	}
	return b.Labels()
}

// InputMetadata returns the metadata of the inputs, or nil.
func (desc Descriptor) InputMetadata() *telemetry.Metadata {
	if desc.Metadata == (telemetry.Metadata{}) {
		return nil
	}
	return &desc.Metadata
}

// OutputMetadata returns the metadata of the output, or nil. A preview has none, because its name
// is not in the family.
func (desc Descriptor) OutputMetadata() *telemetry.Metadata {
	if desc.IsPreview {
		return nil
	}
	return desc.InputMetadata()
}
