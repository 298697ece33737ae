package scrapecache

import (
	"cmp"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry"
)

// Rules control how a page is converted to samples. By default there are no limits.
// ValidationScheme must be set.
type Rules struct {
	DefaultType      string // fallback for unknown media types; empty: such pages are rejected
	ValidationScheme model.ValidationScheme

	HonorLabels     bool // labels of the exposition win over those of the target
	HonorTimestamps bool // use the timestamps of the exposition
	TrackTimestamps bool // series with timestamps of their own go stale too
	HonorMetadata   bool // forward type, unit and help

	TypeAndUnitLabels bool // add __type__ and __unit__ to every series
	StartTimestamps   bool // read start timestamps and write a zero sample there
	ExtraMetrics      bool // three more report series

	Limits Limits
}

// Limits bound a scrape, which fails if it exceeds them. Zero means no limit.
type Limits struct {
	BodyBytes        int64 // of the decompressed body; zero means Room
	Room             int64 // bounds memory use if BodyBytes is zero; zero means 256 MiB
	Samples          uint  // that the sink does not drop
	Labels           uint  // of a series
	LabelNameLength  uint  // bytes
	LabelValueLength uint  // bytes
	Buckets          uint  // of a native histogram; merged down to it where that is possible

	// Series limits the series that the sink does not drop. Further new series are skipped, and the
	// scrape succeeds.
	Series uint

	// BucketFactor is the minimum growth factor between the buckets of a native histogram; finer
	// buckets are merged. Zero or one disables merging.
	BucketFactor float64
}

const defaultMaxBodyBytes = 256 << 20

// MaxBody returns the limit on a body's size, in bytes.
func (l *Limits) MaxBody() int64 {
	if l.BodyBytes > 0 {
		return l.BodyBytes
	}
	return cmp.Or(l.Room, defaultMaxBodyBytes)
}

// A Target describes the source of a page.
type Target struct {
	Shown    string           // URL without its password
	Labels   telemetry.Labels // added to its series
	Key      uint64           // of its batches
	Scope    string           // of its batches
	Interval time.Duration
	Timeout  time.Duration

	Discovery *telemetry.Discovery // of its batches; may be nil

	NHCB    bool // convert classic histograms to native ones
	Classic bool // keep classic histograms in addition to native ones
	Native  bool // accept native histograms

	EnforcesNamespace bool // see telemetry.EnforceNamespaceLabel
}
