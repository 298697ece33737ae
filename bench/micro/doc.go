// Package micro holds the Go benchmarks behind the design of the scrape path. Each compares the
// chosen approach with its alternatives:
//
//	hash     detection of unchanged text
//	number   the parser of values
//	json     reading and writing JSON in log lines
//	snappy   the compressor, by protocol and chunk size
//	gunzip   the decoder of compressed scrapes
//	append   writing to a queue, with its checksum
//	wake     the cost of a wake-up
//
//	make bench BENCH=-micro
//	go test -run '^$' -bench Snappy ./bench/micro
//
// The input comes from package testbed, as in the main benchmark. Results are CPU time of the
// process, as cpu-ns per sample, call or wake-up, because other work on the machine affects that
// less than wall time.
//
// Invariant: the compared implementations return the same results, which the tests verify.
//
// The package has no API.
package micro
