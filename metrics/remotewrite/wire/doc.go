// Package wire encodes remote write requests. It stores series as pre-encoded labels, builds
// requests from them, and merges, splits and converts requests for sending.
//
//	Table   labels and metadata of every series, encoded once
//	Block   a write request that samples are being appended to
//	Record  a compressed Block, as stored in the queue
//	Series  one TimeSeries of a Record that has been split
//	Audit   the run-time verification of Blocks
//
// Encoding a sample copies its label bytes from the Table, or their references in 2.0, and appends
// the value. A request is decoded again only to find a series that the receiver rejects, or to
// convert it to the other protocol version.
//
// Typical series are written with fixed-size copies (sampleRun), the others byte by byte. This fast
// path, the Table and the compressor are verified at run time: a fraction of the pieces is encoded
// twice and compared. A piece is the part of a Block that is compressed in one step.
//
// Comments refer to the protocol versions by number. 1.0 is the message prometheus.WriteRequest, in
// which every series contains its labels in full. 2.0 is io.prometheus.write.v2.Request, in which
// labels are references into a symbol table at the start of the request.
//
// The package does no I/O and starts no goroutines. It reads the clock only to count churn.
//
// Invariant: encoding preserves every bit of a value, including staleness markers, other NaNs and
// negative zero.
//
// Invariant: a piece that fails verification is not sent, and from then on the endpoint's pieces
// come from the shadow encoder.
//
// Invariant: a reference into a Table denotes the same label while any series uses it; the numbers
// of unused labels are reused.
package wire
