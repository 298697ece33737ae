package scrapecache

import (
	"errors"
	"fmt"
	"mime"

	"github.com/divvy-collector/divvy/base/memory"
)

// Media types of the exposition formats.
const (
	mediaText        = "text/plain"
	mediaOpenMetrics = "application/openmetrics-text"
	mediaProtobuf    = "application/vnd.google.protobuf"
)

// commonContentTypes maps the content types that client libraries send to media types, to avoid
// parsing them.
var commonContentTypes = func() map[string]string {
	types := map[string]string{}
	for _, escaping := range []string{"", "; escaping=underscores", "; escaping=allow-utf-8", "; escaping=values"} {
		types[mediaText+"; version=0.0.4"+escaping] = mediaText
		types[mediaText+"; version=0.0.4; charset=utf-8"+escaping] = mediaText
		types[mediaOpenMetrics+"; version=1.0.0; charset=utf-8"+escaping] = mediaOpenMetrics
		types[mediaProtobuf+"; proto=io.prometheus.client.MetricFamily; encoding=delimited"+escaping] = mediaProtobuf
	}
	return types
}()

// parseMediaType returns the media type in contentType if it is supported, and otherwise fallback,
// which may be empty.
func parseMediaType(contentType, fallback string) string {
	if media, ok := commonContentTypes[contentType]; ok {
		return media
	}

	media, _, err := mime.ParseMediaType(contentType)
	isSupported := media == mediaText || media == mediaOpenMetrics || media == mediaProtobuf
	if err == nil && isSupported {
		return media
	}
	return fallback
}

// readPage reads body into the batch and checks the limits.
func (w *Walk) readPage(body []byte, contentType string) error {
	if len(body) == 0 {
		return nil
	}

	err := w.readFormat(body, contentType)
	if errors.Is(err, errCorruptCache) {
		w.startPass()
		err = w.readFormat(body, contentType)
	}
	if err == nil {
		err = w.applySeriesQuota(body, contentType)
	}
	if err == nil {
		err = w.chargeGrowth()
	}

	if budgetErr, ok := errors.AsType[*memory.Error](err); ok {
		return budgetErr // not caused by a single line
	}
	if errors.Is(err, ErrSlow) {
		return w.visit.newSlowError()
	}
	if err != nil {
		return fmt.Errorf("read exposition: %w", err)
	}

	if limit := int(w.visit.Rules.Limits.Samples); limit > 0 && w.Appended > limit {
		w.SampleLimit = true
		return fmt.Errorf("sample_limit exceeded (limit: %d)", limit)
	}
	if w.BucketLimit {
		return fmt.Errorf("native_histogram_bucket_limit exceeded (limit: %d)", w.visit.Rules.Limits.Buckets)
	}

	w.auditor.damaged += w.matcher.finishPage(&w.batch, w.now)
	return nil
}

// readFormat makes one pass over body. It reads line by line if each sample depends only on its own
// line, and uses Prometheus' parser otherwise.
func (w *Walk) readFormat(body []byte, contentType string) (err error) {
	defer func() {
		// Prometheus' parsers and rules panic when they build a label of 16 MiB.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the page has caused a panic: %v", cause)
		}
	}()

	media := parseMediaType(contentType, w.visit.Rules.DefaultType)
	byLine := !w.visit.Target.NHCB && !w.visit.Rules.TypeAndUnitLabels
	switch {
	case media == mediaText && byLine:
		if body[len(body)-1] != '\n' {
			if err := w.cost.reserve(len(body)); err != nil { // for a copy
				return err
			}
			body = append(body, '\n')
		}

		err := w.readText(body)
		if !errors.Is(err, errNULByte) {
			return err
		}
		w.restartUnfiltered()
	case media == mediaOpenMetrics && byLine && !w.visit.Rules.StartTimestamps:
		if w.tryReadUnchanged(body) {
			return nil
		}
		w.restartUnfiltered()
		w.cursor = lineCursor{rest: body}
	case w.filter.isActive():
		w.restartUnfiltered()
	}

	return w.readWithParser(body, contentType)
}

// applySeriesQuota reads the page again if new series compete for the quota. Small metrics get all
// their series, so a target keeps them even when a node with an empty cache takes it over.
func (w *Walk) applySeriesQuota(body []byte, contentType string) error {
	limit := w.visit.Rules.Limits.maxSeries()
	isFullOfKnownSeries := w.Added >= limit && w.limiter.admitted == 0
	if w.Limited == 0 || isFullOfKnownSeries {
		return nil
	}

	readAgain := func(l seriesLimiter) error {
		w.limiter = l
		w.matcher.invalidateHandles()
		w.restartUnfiltered()
		return w.readFormat(body, contentType)
	}

	if err := readAgain(seriesLimiter{}); err != nil { // it counts the known and the new series
		return err
	}
	return readAgain(divideQuota(max(limit-w.Added, 0), w.limiter.listDemands()))
}
