package fetch

// An Encoding is the compression of a body.
type Encoding uint8

// Requests accept gzip or no compression. They never accept zstd: the Go client library allocates
// 0.7 to 9 MB per zstd response and takes twice as long as for gzip, and decompression is no faster
// than package scrapecache.
const (
	Plain Encoding = iota // not compressed, or an unknown encoding
	Gzip
	Zstd
)

// EncodingOf parses the value of a Content-Encoding header.
func EncodingOf(field string) Encoding {
	switch field {
	case "gzip":
		return Gzip
	case "zstd":
		return Zstd
	}
	return Plain
}
