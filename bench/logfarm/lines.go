package logfarm

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// A line's ID follows idPrefix. It holds the file and line numbers as FFFF-NNNNNNNN.
const (
	idPrefix = "req-"
	idSize   = 13
)

// lineSize is the length of every line, including the newline and excluding the CRI prefix.
const lineSize = 200

// isProbe reports whether a line logs a health probe, which users typically drop.
func isProbe(line int) bool { return line%20 == 7 }

var words = []string{
	"user", "order", "payment", "cache", "timeout", "connection", "session", "checkout", "inventory",
	"shipping", "worker", "queue", "retry", "backend", "frontend", "database", "index", "customer",
}

// A lineTemplate is a line with placeholders for its ID and timestamp.
type lineTemplate struct {
	text       []byte
	idOffset   int
	timeOffset int
}

// templateCount is large enough that few templates repeat within a compressor's window.
const templateCount = 60_000

// A lineFormat generates the lines of one log format.
type lineFormat struct {
	timeLayout  string // must have a fixed length
	newTemplate func(r *rand.Rand, probe bool) lineTemplate
}

var lineFormats = map[string]lineFormat{
	"access": {accessTime, newAccessLine},
	"json":   {jsonTime, newJSONLine},
	"cri":    {criTime, newCRILine},
}

// Timestamp layouts.
const (
	accessTime = "02/Jan/2006:15:04:05 -0700"
	jsonTime   = "2006-01-02T15:04:05.000Z"
	criTime    = "2006-01-02T15:04:05.000000000Z"
)

// A templatePool holds the templates of one format, for regular lines and for probes.
type templatePool struct {
	lineFormat
	regular, probes []lineTemplate
}

// newTemplatePool returns realistic templates of the named format. They are the same in each run.
func newTemplatePool(name string) (*templatePool, error) {
	r := rand.New(rand.NewPCG(1, 2))
	k, ok := lineFormats[name]
	if !ok {
		return nil, fmt.Errorf("unknown kind of lines %q", name)
	}
	p := &templatePool{lineFormat: k}
	for i := range templateCount {
		p.regular = append(p.regular, k.newTemplate(r, false))
		if isProbe(i) {
			p.probes = append(p.probes, k.newTemplate(r, true))
		}
	}
	return p, nil
}

func (p *templatePool) formatTime(t time.Time) []byte { return t.UTC().AppendFormat(nil, p.timeLayout) }

// userAgents is short because real traffic has few distinct user agents.
var userAgents = []string{
	"Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
	"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 Chrome/131.0.0.0",
	"Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15",
	"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 Version/18",
	"shop-app/4.12.1 (Android 15; Pixel 9) okhttp/4.12.0", "python-requests/2.32.3", "curl/8.11.1",
}

// newAccessLine returns a line of a web server's access log.
func newAccessLine(r *rand.Rand, probe bool) lineTemplate {
	path, agent := fmt.Sprintf("/api/v1/%s/%d", pick(r, words), r.IntN(100_000)), pick(r, userAgents)
	if probe {
		path, agent = "/"+pick(r, []string{"healthz", "readyz", "livez"}), "kube-probe/1.34"
	}
	head := fmt.Sprintf(`10.%d.%d.%d - - [`, r.IntN(4), r.IntN(256), r.IntN(256))
	text := fmt.Sprintf(`%s%s] "GET %s HTTP/1.1" %d %d "-" "%s" `,
		head, accessTime, path, pick(r, []int{200, 200, 200, 304, 404, 500}), r.IntN(50_000), agent)
	return padLine(r, text, " ", "").withTimeOffset(len(head))
}

// newJSONLine returns a line that is a JSON object.
func newJSONLine(r *rand.Rand, probe bool) lineTemplate {
	topic := pick(r, words)
	if probe {
		topic = "healthz"
	}
	const head = `{"ts":"`
	text := fmt.Sprintf(`%s%s","level":%q,"service":%q,"status":%d,"duration":%.3f,"msg":"%s `,
		head, jsonTime, pick(r, []string{"info", "info", "info", "info", "debug", "warn", "error"}),
		words[r.IntN(8)], pick(r, []int{200, 200, 200, 404, 500}), 100*r.Float64(), topic)
	return padLine(r, text, `","id":"`, `"}`).withTimeOffset(len(head))
}

// newCRILine returns a JSON line with the prefix that container runtimes add.
func newCRILine(r *rand.Rand, probe bool) lineTemplate {
	t := newJSONLine(r, probe)
	written := time.Date(2026, 12, 18, 15, r.IntN(60), r.IntN(60), r.IntN(1e9), time.UTC)
	copy(t.text[t.timeOffset:], written.Format(jsonTime))
	head := criTime + " " + pick(r, []string{"stdout", "stdout", "stdout", "stderr"}) + " F "
	return lineTemplate{text: append([]byte(head), t.text...), idOffset: t.idOffset + len(head)}
}

// padLine returns a line of lineSize bytes: head, random words, before, idPrefix and the ID, after.
func padLine(r *rand.Rand, head, before, after string) lineTemplate {
	text := []byte(head)
	room := lineSize - 1 - len(before) - len(idPrefix) - idSize - len(after)
	for len(text) < room {
		text = append(text, pick(r, words)+" "...)
	}
	text = append(text[:room], before+idPrefix...)
	idOffset := len(text)
	text = append(text, "0000-00000000"+after+"\n"...)
	return lineTemplate{text: text, idOffset: idOffset}
}

func (t lineTemplate) withTimeOffset(offset int) lineTemplate {
	t.timeOffset = offset
	return t
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

// appendLine appends a line of a file to b. now is a result of formatTime.
func (p *templatePool) appendLine(b []byte, file, line int, now []byte) []byte {
	from := p.regular
	if isProbe(line) {
		from = p.probes
	}
	t := from[(uint32(file)*0x9e3779b1^uint32(line)*0x85ebca6b)%uint32(len(from))]
	at := len(b)
	b = append(b, t.text...)
	copy(b[at+t.timeOffset:], now)
	putHex(b[at+t.idOffset:][:4], file)
	putHex(b[at+t.idOffset+5:][:8], line)
	return b
}

// putHex fills b with the last digits of n.
func putHex(b []byte, n int) {
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = "0123456789abcdef"[n&15]
		n >>= 4
	}
}
