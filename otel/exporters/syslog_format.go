package exporters

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
)

// formatMessage returns a log record in the format of RFC 5424 or RFC 3164, without a final newline.
func formatMessage(record plog.LogRecord, protocol string) string {
	get := func(name, otherwise string) string {
		if value, ok := record.Attributes().Get(name); ok {
			return cmp.Or(value.AsString(), otherwise)
		}
		return otherwise
	}

	priority, err := strconv.Atoi(get("priority", ""))
	if err != nil || priority < 0 || priority > 191 {
		priority = 165 // local4.notice
	}

	at := cmp.Or(record.Timestamp(), record.ObservedTimestamp(), pcommon.NewTimestampFromTime(time.Now())).AsTime()
	var fields []string
	if protocol == "rfc3164" {
		fields = []string{at.Format(time.Stamp), cleanField(get("hostname", "-"), "")}
		if app := get("appname", ""); app != "" {
			fields = append(fields, cleanField(app, ":")+":")
		}
	} else {
		fields = []string{cleanField(get("version", "1"), ""), at.Format("2006-01-02T15:04:05.999999Z07:00")}
		for _, name := range []string{"hostname", "appname", "proc_id", "msg_id"} {
			fields = append(fields, cleanField(get(name, "-"), ""))
		}
		fields = append(fields, formatStructuredData(record.Attributes()))
	}

	if text := get("message", record.Body().AsString()); text != "" {
		fields = append(fields, strings.TrimSuffix(text, "\n"))
	}
	return fmt.Sprintf("<%d>%s", priority, strings.Join(fields, " "))
}

// cleanField replaces the reserved characters, and all but printable ASCII, with underscores.
func cleanField(text, reserved string) string {
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' || strings.ContainsRune(reserved, r) {
			return '_'
		}
		return r
	}, text)
}

var parameterEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `]`, `\]`)

func formatStructuredData(attributes pcommon.Map) string {
	elements, ok := attributes.Get("structured_data")
	if !ok || elements.Type() != pcommon.ValueTypeMap {
		return "-"
	}

	var out strings.Builder
	for id, parameters := range elements.Map().All() {
		out.WriteString("[" + cleanField(id, `="]`))
		if parameters.Type() == pcommon.ValueTypeMap {
			for name, value := range parameters.Map().All() {
				fmt.Fprintf(&out, ` %s="%s"`, cleanField(name, `="]`), parameterEscaper.Replace(value.AsString()))
			}
		}
		out.WriteString("]")
	}
	return cmp.Or(out.String(), "-")
}
