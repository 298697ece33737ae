package scrapecache

import (
	"hash/maphash"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// decodeOptions enables one setting for each bit of options.
func decodeOptions(options uint8) (*Rules, *Target) {
	isSet := func(bit int) bool { return options>>bit&1 == 1 }
	rules := defaultRules()
	rules.StartTimestamps = isSet(0)
	rules.TypeAndUnitLabels = isSet(1)
	rules.HonorMetadata = isSet(2)
	rules.HonorLabels = isSet(3)
	if isSet(4) {
		rules.Limits = Limits{Buckets: 2, BucketFactor: 1.5}
	}
	target := &Target{Labels: labels.FromStrings("job", "j"), Interval: time.Second, Native: isSet(5), Classic: isSet(6), NHCB: isSet(7)}
	return &rules, target
}

// checkScrapes scrapes a page twice.
func checkScrapes(t *testing.T, page []byte, media string, options uint8) {
	rules, target := decodeOptions(options)
	w := New(maphash.MakeSeed())
	sink := newRecorder()
	memory := &Cache{}
	for i := range 2 {
		fuzztest.CheckCost(t, len(page), func() {
			r := w.AppendPage(&Visit{
				Rules: rules, Target: target, Memory: memory, Sink: sink, Start: time.Now(), Time: time.Unix(int64(1000+i), 0),
				Page: fetch.Page{Body: page[:len(page):len(page)], ContentType: media}, Check: func() error { return nil },
			})
			if r.Err != nil && strings.Contains(r.Err.Error(), "has caused a panic") {
				t.Error(r.Err)
			}
			if !r.Kept || r.Lost != nil {
				t.Errorf("the sink has rejected the batch: %v", r.Lost)
			}
		})
	}
	if _, err := w.End(memory, Ending{Target: target, At: 1002_000, Reports: true}); err != nil {
		t.Error(err)
	}
	if held := sink.heldSeries(); len(held) > 0 {
		t.Errorf("handles are not released: %v", held)
	}
}

var seedOptions = []uint8{0, 0b0010_0111, 0b0111_0001, 0b1000_0101, 0xff}

func FuzzProtobufPage(f *testing.F) {
	const (
		label    = `"label":[{"name":"a","value":"b"}]`
		exemplar = `{` + label + `,"value":1,"timestamp":"1970-01-01T00:00:09Z"}`
		created  = `"createdTimestamp":"1970-01-01T00:16:39.5Z"`
		spans    = `"schema":3,"zeroThreshold":0.1,"positiveSpan":[{"offset":-1,"length":2},{"offset":9,"length":1}],"negativeSpan":[{"length":1}]`
		buckets  = `"bucket":[{"cumulativeCount":1,"upperBound":1,"exemplar":` + exemplar + `},{"cumulativeCount":5,"upperBound":"Infinity"}]`
	)
	var all []byte
	for _, text := range []string{
		`{"name":"c_total","help":"h","type":"COUNTER","metric":[{` + label + `,"counter":{"value":1,"exemplar":` + exemplar + `,` + created + `}}]}`,
		`{"name":"g_bytes","unit":"bytes","type":"GAUGE","metric":[{"gauge":{"value":1},"timestampMs":5},{` + label + `,"gauge":{}}]}`,
		`{"name":"s","type":"SUMMARY","metric":[{"summary":{"sampleCount":1,"quantile":[{"quantile":0.5,"value":1}],` + created + `}}]}`,
		`{"name":"classic","type":"HISTOGRAM","metric":[{"histogram":{"sampleCount":5,` + buckets + `}}]}`,
		`{"name":"native","type":"HISTOGRAM","metric":[{"histogram":{"sampleCount":5,` + spans + `,"positiveDelta":[1,1,-1],"negativeDelta":[1],` +
			buckets + `,"exemplars":[` + exemplar + `],` + created + `}},{` + label + `,"histogram":{"sampleCount":5,` + buckets + `}}]}`,
		`{"name":"float","type":"GAUGE_HISTOGRAM","metric":[{"histogram":{"sampleCountFloat":4,` + spans + `,"positiveCount":[1,1,1],"negativeCount":[1]}}]}`,
	} {
		var family dto.MetricFamily
		if err := protojson.Unmarshal([]byte(text), &family); err != nil {
			f.Fatal(err)
		}
		encoded, err := proto.Marshal(&family)
		if err != nil {
			f.Fatal(err)
		}
		all = protowire.AppendBytes(all, encoded)
		for _, options := range seedOptions {
			f.Add(protowire.AppendBytes(nil, encoded), options)
		}
	}
	f.Add(all, uint8(0xff))
	f.Fuzz(func(t *testing.T, page []byte, options uint8) { checkScrapes(t, page, mediaProtobuf, options) })
}

func FuzzTextPage(f *testing.F) {
	for _, page := range []string{
		"# HELP c a \\n b\n# TYPE c counter\nc_total{a=\"b\"} 1 # {id=\"1\"} 1 9\nc_created{a=\"b\"} 999.5\n",
		"# TYPE g_bytes gauge\n# UNIT g_bytes bytes\ng_bytes 1 5\n{\"a.b\",\"c.d\"=\"e\"} NaN\n",
		"# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 2\nh_sum 3\nh_count 2\nh_created 999.5\n",
		"# TYPE s summary\ns{quantile=\"0.5\"} 1\ns_sum 3\ns_count 2\n",
	} {
		for _, options := range seedOptions {
			f.Add([]byte(page), false, options)
			f.Add([]byte(page+"# EOF\n"), true, options)
		}
	}
	f.Fuzz(func(t *testing.T, page []byte, isOpenMetrics bool, options uint8) {
		media := mediaText
		if isOpenMetrics {
			media = mediaOpenMetrics
		}
		checkScrapes(t, page, media, options)
	})
}
