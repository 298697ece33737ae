package receive

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
)

// pushRequest holds the fields of push.v1.PushRequest that this package uses.
type pushRequest struct{ Series []series }

type series struct {
	Labels  []label
	Samples []sample
}

type label struct{ Name, Value string }

type sample struct {
	RawProfile []byte
	ID         string
}

// pushResponse is the message push.v1.PushResponse, which is empty.
type pushResponse struct{}

// toProfiles returns the valid profiles of r with the timestamp at, and the number of the others. The
// error names one of those, or reports that r has no profile.
func (r *pushRequest) toProfiles(at time.Time) (list []profiles.Profile, skipped int, invalid error) {
	for i, s := range r.Series {
		if err := s.checkLabels(); err != nil {
			skipped += len(s.Samples)
			invalid = fmt.Errorf("series %d: %w", i, err)
			continue
		}

		lset := withService(s.buildLabels())
		for j, smp := range s.Samples {
			if len(smp.RawProfile) == 0 {
				skipped++
				invalid = fmt.Errorf("series %d, sample %d has no profile: put it into raw_profile", i, j)
				continue
			}
			list = append(list, profiles.Profile{Labels: lset, Raw: smp.RawProfile, ID: smp.ID, At: at})
		}
	}

	if len(list) == 0 && invalid == nil {
		invalid = errors.New("the request has no profile: give at least one series with one sample")
	}
	return list, skipped, invalid
}

// The limits of the labels of a series. Building them takes quadratic time.
const (
	maxLabels      = 500
	maxLabelsBytes = 1 << 20
)

func (s series) checkLabels() error {
	size := 0
	for _, l := range s.Labels {
		size += len(l.Name) + len(l.Value)
	}
	if len(s.Labels) > maxLabels || size > maxLabelsBytes {
		return fmt.Errorf("it has %d labels of %d bytes; the limits are %d and %d",
			len(s.Labels), size, maxLabels, maxLabelsBytes)
	}

	for _, l := range s.Labels {
		if l.Name == "" && l.Value != "" { // a label without a value is dropped
			return errors.New("a label has no name")
		}
	}
	return nil
}

// buildLabels returns the labels of the series. If a name is repeated, the last value wins.
func (s series) buildLabels() telemetry.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, l := range s.Labels {
		b.Set(l.Name, l.Value)
	}
	return b.Labels()
}

// protoCodec is the connect.Codec for protobuf requests. It decodes each of the four message types
// field by field.
type protoCodec struct{}

// Name returns the name of the codec in the content type.
func (protoCodec) Name() string { return "proto" }

// Marshal returns the empty message, which is the only response.
func (protoCodec) Marshal(any) ([]byte, error) { return []byte{}, nil }

// Unmarshal decodes b into a *pushRequest. It does not retain b.
func (protoCodec) Unmarshal(b []byte, message any) error {
	req, ok := message.(*pushRequest)
	if !ok {
		return nil // an empty message
	}

	return forEachBytesField(b, func(n protowire.Number, v []byte) error {
		if n != 1 {
			return nil
		}
		s, err := decodeSeries(v)
		req.Series = append(req.Series, s)
		return err
	})
}

func decodeSeries(b []byte) (s series, err error) {
	err = forEachBytesField(b, func(n protowire.Number, v []byte) error {
		switch n {
		case 1:
			var l label
			err := forEachBytesField(v, l.setField)
			s.Labels = append(s.Labels, l)
			return err
		case 2:
			var smp sample
			err := forEachBytesField(v, smp.setField)
			s.Samples = append(s.Samples, smp)
			return err
		}
		return nil
	})
	return s, err
}

func (l *label) setField(n protowire.Number, v []byte) error {
	switch n {
	case 1:
		l.Name = string(v)
	case 2:
		l.Value = string(v)
	}
	return nil
}

func (s *sample) setField(n protowire.Number, v []byte) error {
	switch n {
	case 1:
		s.RawProfile = bytes.Clone(v) // v belongs to package connect
	case 2:
		s.ID = string(v)
	}
	return nil
}

// forEachBytesField calls f for each length-delimited field of a message, and skips other fields.
func forEachBytesField(b []byte, f func(protowire.Number, []byte) error) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("read a field: %w", protowire.ParseError(n))
		}
		b = b[n:]

		if kind != protowire.BytesType {
			n = protowire.ConsumeFieldValue(number, kind, b)
			if n < 0 {
				return fmt.Errorf("read field %d: %w", number, protowire.ParseError(n))
			}
			b = b[n:]
			continue
		}

		v, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return fmt.Errorf("read field %d: %w", number, protowire.ParseError(n))
		}
		if err := f(number, v); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}
