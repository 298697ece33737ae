package servers

// The tests run with the compressor that cmd/divvy registers.
func init() { LimitZstdWindow() }
