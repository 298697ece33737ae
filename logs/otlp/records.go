package otlp

import (
	"path"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// SplitLines divides list into parts whose records repeat about memory.PartBytes of labels.
func SplitLines(list []logs.Entry) (parts [][]logs.Entry) {
	start, bytes := 0, 0
	for i, e := range list {
		if bytes >= memory.PartBytes {
			parts = append(parts, list[start:i])
			start = i
			bytes = 0
		}
		bytes += int(e.Stream.Labels.ByteSize())
	}
	return append(parts, list[start:])
}

// Records returns a log record for each line. Its attributes are the labels and the
// metadata of the line, and the hint that lets Lines make the same labels again. Now is in
// Unix ns.
func Records(list []logs.Entry, now int64) plog.Logs {
	data := plog.NewLogs()
	records := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	records.EnsureCapacity(len(list))

	for _, e := range list {
		r := records.AppendEmpty()
		r.SetTimestamp(pcommon.Timestamp(e.Time))
		r.SetObservedTimestamp(pcommon.Timestamp(now))
		r.Body().SetStr(string(e.Line))

		var names []string
		e.Stream.Labels.Range(func(l labels.Label) {
			if strings.HasPrefix(l.Name, "__") {
				return
			}
			names = append(names, l.Name)
			r.Attributes().PutStr(l.Name, l.Value)
			if l.Name == "filename" {
				r.Attributes().PutStr("log.file.path", l.Value)
				r.Attributes().PutStr("log.file.name", path.Base(l.Value))
			}
		})

		e.Meta.Range(func(l labels.Label) {
			if slices.Contains(names, l.Name) && e.Stream.Labels.Get(l.Name) != l.Value {
				l.Name = telemetry.FindExportedName(l.Name, func(name string) bool {
					return e.Stream.Labels.Has(name) || e.Meta.Has(name)
				})
			}
			r.Attributes().PutStr(l.Name, l.Value)
		})
		if len(names) > 0 {
			r.Attributes().PutStr(recordHint, strings.Join(names, ","))
		}
	}
	return data
}
