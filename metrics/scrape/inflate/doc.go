// Package inflate decompresses the bodies of scrapes: gzip (RFC 1952) around
// DEFLATE (RFC 1951), from one slice into another.
//
// A scrape has the whole body before decompressing it. The decoder therefore needs no 32 KiB window
// to copy output from and no byte-wise reader, and the gzip trailer gives the approximate output
// size. That leaves one loop per block (symbols.go), which
//
//   - keeps 56 to 63 bits of input in a register, filled by one load of eight
//     bytes without a branch (bits.go);
//   - looks up each code in a table whose entry fully describes the symbol
//     (table.go);
//   - copies each match in chunks, since most do not overlap their source.
//
// On pages of 1,000 series it takes 35 to 39 ns per series, compared with 61 to 82 for the fastest
// streaming library, 90 to 123 for compress/gzip, and 47 to 64 for zstd (BenchmarkGzip). Entries
// for pairs of literals, and an incremental checksum while the output is in the CPU cache, do not
// make it faster.
//
// Invariant: input that compress/gzip accepts is inflated to the same bytes, and input that it
// rejects is rejected.
//
// Invariant: hostile input never causes a panic, and uses no more memory and time than its Bounds
// allow.
//
// A Decoder starts no goroutines and does no I/O, except for reading the clock.
package inflate
