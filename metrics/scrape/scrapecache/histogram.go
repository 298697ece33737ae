package scrapecache

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"
)

// reduceHistogram merges buckets until the histogram is within the limits, and reports whether it
// succeeded.
func (l *Limits) reduceHistogram(d *parserSample) bool {
	limit := int(l.Buckets)
	schema := l.maxSchema()

	if d.h != nil {
		return reduceSchema(d.h, &d.h.Schema, schema, func() bool {
			return limit == 0 || len(d.h.PositiveBuckets)+len(d.h.NegativeBuckets) <= limit
		})
	}
	return reduceSchema(d.fh, &d.fh.Schema, schema, func() bool {
		return limit == 0 || len(d.fh.PositiveBuckets)+len(d.fh.NegativeBuckets) <= limit
	})
}

// reduceSchema lowers the schema of h to maxSchema, and further until fits returns true.
func reduceSchema(h interface{ ReduceResolution(int32) error }, schema *int32, maxSchema int32, fits func() bool) bool {
	if !histogram.IsExponentialSchema(*schema) {
		return fits()
	}

	if *schema > maxSchema && h.ReduceResolution(maxSchema) != nil {
		return false
	}

	for !fits() {
		if *schema <= histogram.ExponentialSchemaMin || h.ReduceResolution(*schema-1) != nil {
			return false
		}
	}
	return true
}

// maxSchema returns the finest native histogram schema that satisfies BucketFactor: buckets of
// schema s grow by 2^(2^-s).
func (l *Limits) maxSchema() int32 {
	if l.BucketFactor <= 1 {
		return histogram.ExponentialSchemaMax
	}
	s := math.Floor(-math.Log2(math.Log2(l.BucketFactor)))
	return int32(min(max(s, float64(histogram.ExponentialSchemaMin)), float64(histogram.ExponentialSchemaMax)))
}
