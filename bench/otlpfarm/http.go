package otlpfarm

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// postPoints sends data over HTTP. A failure that is worth a retry has the gRPC code Unavailable.
func postPoints(client *http.Client, url string, data pmetric.Metrics) error {
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(data)
	if err != nil {
		return err
	}
	resp, err := client.Post(url, "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable:
		return status.Error(codes.Unavailable, resp.Status)
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return nil
}

// serveRemoteWrite counts the samples that were data points, which excludes target_info.
func (c *itemCounter) serveRemoteWrite(w http.ResponseWriter, r *http.Request) {
	var request prompb.WriteRequest
	body, err := io.ReadAll(r.Body)
	size := len(body)
	if err == nil {
		body, err = s2.Decode(nil, body)
	}
	if err == nil {
		err = request.Unmarshal(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += int64(size)
	for _, series := range request.Timeseries {
		if slices.ContainsFunc(series.Labels, func(l prompb.Label) bool { return l.Name == "http_route" }) {
			for _, s := range series.Samples {
				c.countItemLocked(uint64(s.Value))
			}
		}
	}
}
