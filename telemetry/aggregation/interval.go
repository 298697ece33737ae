package aggregation

import "time"

// The limits of the time between two samples of an output. With the longest, an output that misses one
// sample still stays within Prometheus' lookback of five minutes.
const (
	MinInterval = time.Second
	MaxInterval = 2 * time.Minute
)
