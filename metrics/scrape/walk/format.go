package walk

import (
	"errors"
	"fmt"
	"mime"

	"github.com/divvy-collector/divvy/internal/memory"
)

// Media types that bodies come in.
const (
	mediaText        = "text/plain"
	mediaOpenMetrics = "application/openmetrics-text"
	mediaProtobuf    = "application/vnd.google.protobuf"
)

// usualTypes has the media of the content types that client libraries send, which saves their parsing.
var usualTypes = func() map[string]string {
	types := map[string]string{}
	for _, escaping := range []string{"", "; escaping=underscores", "; escaping=allow-utf-8", "; escaping=values"} {
		types[mediaText+"; version=0.0.4"+escaping] = mediaText
		types[mediaText+"; version=0.0.4; charset=utf-8"+escaping] = mediaText
		types[mediaOpenMetrics+"; version=1.0.0; charset=utf-8"+escaping] = mediaOpenMetrics
		types[mediaProtobuf+"; proto=io.prometheus.client.MetricFamily; encoding=delimited"+escaping] = mediaProtobuf
	}
	return types
}()

// mediaOf returns the media type of a body: that of its content type if it is a
// known one, else the fallback, which may be empty.
func mediaOf(contentType, fallback string) string {
	if media, ok := usualTypes[contentType]; ok {
		return media
	}
	media, _, err := mime.ParseMediaType(contentType)
	if err == nil && (media == mediaText || media == mediaOpenMetrics || media == mediaProtobuf) {
		return media
	}
	return fallback
}

// terminated returns body with a newline at its end.
func terminated(body []byte) []byte {
	if body[len(body)-1] == '\n' {
		return body
	}
	return append(body, '\n')
}

// read walks the body in the way that its format wants, and checks the limits
// on what it found.
func (w *Walk) read(body []byte, contentType string) error {
	if len(body) == 0 {
		return nil
	}
	err := w.readFormat(body, contentType)
	if errors.Is(err, errWrong) {
		w.again()
		err = w.readFormat(body, contentType)
	}
	if err == nil {
		err = w.shareRoom(body, contentType)
	}
	if err == nil {
		err = w.chargeGrowth()
	}
	if lack, ok := errors.AsType[*memory.Error](err); ok {
		return lack // no single line is to blame
	}
	if err != nil {
		return fmt.Errorf("read exposition: %w", err)
	}
	if limit := int(w.rules.Limits.Samples); limit > 0 && w.Appended > limit {
		w.SampleLimit = true
		return fmt.Errorf("sample_limit exceeded (limit: %d)", limit)
	}
	if w.BucketLimit {
		return fmt.Errorf("native_histogram_bucket_limit exceeded (limit: %d)", w.rules.Limits.Buckets)
	}
	w.finish()
	return nil
}

// readFormat walks the body line by line where a sample depends on its own line
// alone, else with Prometheus' parser.
func (w *Walk) readFormat(body []byte, contentType string) (err error) {
	defer func() {
		// Prometheus' parsers and rules panic when they build a label of 16 MiB.
		if why := recover(); why != nil {
			err = fmt.Errorf("the page has caused a panic: %v", why)
		}
	}()
	media := mediaOf(contentType, w.rules.DefaultType)
	byLine := !w.target.NHCB && !w.rules.TypeAndUnitLabels
	switch {
	case media == mediaText && byLine:
		if err := w.text(terminated(body)); !errors.Is(err, errForeign) {
			return err
		}
		w.relearn()
	case media == mediaOpenMetrics && byLine && !w.rules.StartTimestamps:
		if w.same(body) {
			return nil
		}
		w.relearn()
		w.outline = outline{rest: body}
	case media == mediaProtobuf && byLine && !w.memory.isUnusual:
		w.relearn()
		return w.readProtobuf(body, contentType)
	case w.by != nil:
		w.relearn()
	}
	return w.parsed(body, contentType)
}
