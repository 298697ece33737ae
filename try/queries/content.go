package queries

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	maxDocumentBytes = 64 << 20 // of a file, or of the distinct queries of a log
	headBytes        = 64 << 10 // that tell a query log from other files

	// Decoding takes many times the memory of the text, so a small file must not expand to a large
	// one. Dashboards shrink to about a thirtieth; gzip can reach a thousandth.
	maxCompressionRatio = 100
	freeExpansionBytes  = 1 << 20
)

var (
	errTooLarge      = errors.New("it is larger than 64 MiB and not a query log; split it, or leave it out")
	errTooCompressed = errors.New("it expands to more than 100 times its size; decompress it, or leave it out")
)

// A part is a file, or a document that is embedded in one.
type part struct {
	name     string // of the file or key
	entry    string // describes an embedded document
	depth    int    // counts the enclosing documents
	isSecret bool   // messages must not quote it

	libraryUID string // set if the enclosing object declares it as a library panel
}

// embed returns a part within p.
func (p part) embed(name, entry string) part {
	return part{name: name, entry: entry, depth: p.depth + 1, isSecret: p.isSecret}
}

// decodeFile returns the queries in the content of a file.
func decodeFile(path string, content io.Reader) (*File, error) {
	stored := &countingReader{Reader: content}
	text, err := openText(stored)
	if err != nil {
		return nil, err
	}

	f := newFile(path)
	head, err := text.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if isQueryLog(head) {
		return f, f.addQueryLog(text)
	}

	data, err := io.ReadAll(io.LimitReader(text, maxDocumentBytes+1))
	f.spareBytes = freeExpansionBytes + maxCompressionRatio*stored.bytes - int64(len(data))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxDocumentBytes:
		return nil, errTooLarge
	case f.spareBytes < 0:
		return nil, errTooCompressed
	}

	f.addContent(data, part{name: path})
	return f, nil
}

type countingReader struct {
	io.Reader
	bytes int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.bytes += int64(n)
	return n, err
}

const gzipMagic = "\x1f\x8b"

// openText removes gzip compression and a byte order mark, and converts UTF-16 to UTF-8.
func openText(content io.Reader) (*bufio.Reader, error) {
	buffered := bufio.NewReader(content)
	content = buffered

	if magic, _ := buffered.Peek(len(gzipMagic)); string(magic) == gzipMagic {
		unzipped, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, err
		}
		content = unzipped
	}
	return bufio.NewReaderSize(transform.NewReader(content, unicode.BOMOverride(transform.Nop)), headBytes), nil
}

// addBase64 adds content that is encoded in base64, and may be compressed.
func (f *File) addBase64(encoded string, p part) {
	data, err := f.decodeBase64(encoded)
	if err != nil {
		f.addMissing(p.entry, "cannot be decoded: "+err.Error())
		return
	}
	f.addContent(data, p)
}

func (f *File) decodeBase64(encoded string) ([]byte, error) {
	// YAML folds the lines of a long value into spaces.
	stored, err := base64.StdEncoding.DecodeString(strings.ReplaceAll(encoded, " ", ""))
	if err != nil {
		return nil, errors.New("it is not base64; decrypt or render the file, or leave it out")
	}
	text, err := openText(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}

	data, err := io.ReadAll(io.LimitReader(text, min(f.spareBytes, maxDocumentBytes)+1))
	f.spareBytes -= int64(len(data))
	switch {
	case f.spareBytes < 0:
		return nil, errTooCompressed
	case len(data) > maxDocumentBytes:
		return nil, errTooLarge
	}
	return data, err
}

// addContent adds the uncompressed content of a part.
func (f *File) addContent(data []byte, p part) {
	extension := filepath.Ext(p.name)
	isJsonnet := extension == ".jsonnet" || extension == ".libsonnet"

	switch {
	case isArchive(data):
		f.addMissing(p.entry, "archives are not read; unpack it, or leave it out")
	case isJsonnet && !json.Valid(data):
		f.addMissing(p.entry, "Jsonnet is not evaluated; name its output instead")
	case extension == ".url" && p.depth > 0: // Grafana's sidecar downloads such entries
		f.addMissing(p.entry, describeRemote("a URL"))
	case bytes.HasPrefix(data, []byte("version https://git-lfs.")) && hasDataExtension(p.name):
		f.addMissing(p.entry, "its content is in Git LFS; run git lfs pull")
	case !utf8.Valid(data) && strings.HasPrefix(http.DetectContentType(data), "image/"):
		f.addProblem(NoQuery, p.entry, noQuery) // its bytes would contain short names by chance
	default:
		f.addText(string(data), p)
	}
}

// hasDataExtension reports whether a name is that of JSON or YAML, or of a template for either.
func hasDataExtension(name string) bool {
	extension := filepath.Ext(strings.TrimSuffix(name, ".gz"))
	return slices.Contains([]string{".json", ".yaml", ".yml", ".tpl", ".gotmpl", ".j2"}, extension)
}

// archiveMagics begin files of gzip, zip, bzip2, xz, zstd, LZ4, 7-Zip and RAR.
var archiveMagics = []string{
	gzipMagic, "PK\x03\x04", "BZh", "\xfd7zXZ", "\x28\xb5\x2f\xfd", "\x04\x22\x4d\x18", "7z\xbc\xaf", "Rar!\x1a",
}

func isArchive(data []byte) bool {
	const tarMagicOffset = 257
	rest := data[min(tarMagicOffset, len(data)):]
	isTar := bytes.HasPrefix(rest, []byte("ustar\x00")) || bytes.HasPrefix(rest, []byte("ustar  \x00"))

	begins := func(magic string) bool { return bytes.HasPrefix(data, []byte(magic)) }
	return isTar || slices.ContainsFunc(archiveMagics, begins)
}
