package scrapecache

import (
	"fmt"
	"hash/maphash"
	"strings"
	"testing"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry"
)

// A metadataRecorder keeps the metadata of each family.
type metadataRecorder struct {
	*recorder
	families map[string]telemetry.Metadata
}

func (r *metadataRecorder) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	if md != nil {
		r.families[md.Family] = *md
	}
	return r.recorder.Resolve(lset, md)
}

func TestForwardedHelpIsBounded(t *testing.T) {
	const families, honorMetadata = 2100, 1 << 2
	help := strings.Repeat("€", 1400) // the limit is in the middle of a character

	f := func(media, end string, encode func(name string) string) {
		t.Helper()
		sink := &metadataRecorder{newRecorder(), map[string]telemetry.Metadata{}}
		w, v := New(maphash.MakeSeed()), newBoundedVisit(media, honorMetadata)
		v.Sink = sink

		// The second page adds families to those that are cached.
		var page []byte
		for i := range families {
			page = append(page, encode(fmt.Sprint("f", i))...)
			if i == families/2 || i == families-1 {
				v.Page.Body = append(page[:len(page):len(page)], end...)
				if r := w.AppendPage(v); r.Err != nil || r.Total != i+1 {
					t.Fatalf("%s: %d samples, %v", media, r.Total, r.Err)
				}
			}
		}

		sum := 0
		for i := range families {
			md := sink.families[fmt.Sprint("f", i)]
			sum += len(md.Help)
			if md.Type != model.MetricTypeGauge || (md.Help != "" && md.Help != help[:4095]) {
				t.Fatalf("%s: family %d has the type %q and %d bytes of help", media, i, md.Type, len(md.Help))
			}
		}
		if want := 2048 * 4095; sum != want {
			t.Errorf("%s: %d bytes of help are forwarded; want %d", media, sum, want)
		}
	}
	encodeText := func(name string) string {
		return fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s gauge\n%[1]s 1\n", name, help)
	}

	f(mediaText, "", encodeText)
	f(mediaOpenMetrics, "# EOF\n", encodeText)
	f(mediaProtobuf, "", func(name string) string { return encodeFamily(name, 1, nest(help, 2)+nest("", 4, 2)) })
}
