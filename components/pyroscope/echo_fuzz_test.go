package pyroscope

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzProfile(f *testing.F) {
	function, mapping := &profile.Function{ID: 1, Name: "main"}, &profile.Mapping{ID: 1, File: "shop"}
	location := &profile.Location{ID: 1, Mapping: mapping, Line: []profile.Line{{Function: function}}}
	p := &profile.Profile{
		SampleType: []*profile.ValueType{{Type: "cpu", Unit: "ns"}},
		Sample:     []*profile.Sample{{Value: []int64{1}, Location: []*profile.Location{location}, Label: map[string][]string{"a": {"b"}}}},
		Mapping:    []*profile.Mapping{mapping}, Location: []*profile.Location{location}, Function: []*profile.Function{function},
	}
	var encoded bytes.Buffer
	if err := p.WriteUncompressed(&encoded); err != nil {
		f.Fatal(err)
	}
	f.Add(encoded.Bytes())
	f.Add(fuzztest.Gzip(encoded.Bytes()))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var out strings.Builder
		fuzztest.CheckAllocation(t, len(raw), func() {
			if err := newEchoSink(&out).Append(t.Context(), []profiles.Profile{{Raw: raw}}); err != nil {
				t.Error(err)
			}
		})
		if strings.Count(out.String(), "\n") != 1 || strings.Contains(out.String(), "\x1b") {
			t.Errorf("got %q; want one line without escape sequences", &out)
		}
	})
}
