package trial

import (
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/metrics/remotewrite"
	"github.com/divvy-collector/divvy/try/compare"
)

// decodeRequest passes the samples of a remote write request to add. Unlike package metrics/receive, it
// keeps no further copy of each series.
func decodeRequest(r *http.Request, add func(compare.Sample)) (exemplars int, err error) {
	compressed, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err
	}
	body, err := s2.Decode(nil, compressed)
	if err != nil {
		return 0, err
	}

	if strings.HasSuffix(r.Header.Get("Content-Type"), remotewrite.Message2) {
		return decodeVersion2(body, add)
	}
	return decodeVersion1(body, add)
}

func decodeVersion1(body []byte, add func(compare.Sample)) (exemplars int, err error) {
	var request prompb.WriteRequest
	if err := request.Unmarshal(body); err != nil {
		return 0, err
	}

	var builder labels.ScratchBuilder
	for _, series := range request.Timeseries {
		lset := series.ToLabels(&builder, nil)
		for _, s := range series.Samples {
			add(compare.Sample{Labels: lset, Time: s.Timestamp, Value: s.Value})
		}
		for _, h := range series.Histograms {
			add(convertHistogram(lset, h.Timestamp, h.ToFloatHistogram()))
		}
		exemplars += len(series.Exemplars)
	}
	return exemplars, nil
}

func decodeVersion2(body []byte, add func(compare.Sample)) (exemplars int, err error) {
	var request writev2.Request
	if err := request.Unmarshal(body); err != nil {
		return 0, err
	}

	var builder labels.ScratchBuilder
	for _, series := range request.Timeseries {
		lset, err := series.ToLabels(&builder, request.Symbols)
		if err != nil {
			return 0, err
		}

		for _, s := range series.Samples {
			add(compare.Sample{Labels: lset, Time: s.Timestamp, Value: s.Value})
		}
		for _, h := range series.Histograms {
			add(convertHistogram(lset, h.Timestamp, h.ToFloatHistogram()))
		}
		exemplars += len(series.Exemplars)
	}
	return exemplars, nil
}

func convertHistogram(lset labels.Labels, at int64, h *histogram.FloatHistogram) compare.Sample {
	s := compare.Sample{Labels: lset, Time: at, Value: h.Count, IsHistogram: true}
	if value.IsStaleNaN(h.Sum) {
		s.Value = h.Sum
	}
	return s
}
