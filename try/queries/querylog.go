package queries

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// decodeLogLine returns the query in a line of Prometheus' query log, or "".
func decodeLogLine(line []byte) string {
	var entry struct {
		Params struct{ Query string }
	}
	if json.Unmarshal(line, &entry) != nil {
		return ""
	}
	return entry.Params.Query
}

// isQueryLog reports whether a file that begins with head is a query log. Its first line may be cut.
func isQueryLog(head []byte) bool {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n"))
	second, _, _ := bytes.Cut(rest, []byte("\n"))
	return decodeLogLine(first) != "" || decodeLogLine(second) != ""
}

// maxInvalidLines bounds the memory for a file that only begins like a query log.
const maxInvalidLines = 100_000

// addQueryLog adds each query of a log once, at its first line.
func (f *File) addQueryLog(log io.Reader) error {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, maxDocumentBytes)

	seen := map[string]bool{}
	keptBytes := 0
	for number := 1; lines.Scan(); number++ {
		text := decodeLogLine(lines.Bytes())
		if seen[text] || len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}

		if keptBytes > maxDocumentBytes || len(f.unread) > maxInvalidLines {
			return errors.New("the query log has too many distinct queries or invalid lines; name a part of it")
		}
		keptBytes += cmp.Or(len(text), len(lines.Bytes()))

		place := fmt.Sprintf("line %d", number)
		if text == "" {
			f.addUnread(lines.Text(), place, "not an entry of a query log")
			continue
		}
		seen[text] = true
		f.addQuery(text, position{place: place})
	}
	return lines.Err()
}
