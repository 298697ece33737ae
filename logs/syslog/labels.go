package syslog

import (
	"encoding/binary"
	"net/netip"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
)

// A peer is the sender of a message.
type peer struct {
	addr netip.Addr
	name string // from reverse DNS; empty if no rule uses it
}

// Labels that rules see. They are not forwarded.
const (
	labelAddr = "__syslog_connection_ip_address"
	labelName = "__syslog_connection_hostname"
	labelData = "__syslog_message_sd_" // followed by ID_NAME
)

// headerLabels are the labels for the message header, in the order of headerValues.
var headerLabels = [...]string{
	"__syslog_message_severity",
	"__syslog_message_facility",
	"__syslog_message_hostname",
	"__syslog_message_app_name",
	"__syslog_message_proc_id",
	"__syslog_message_msg_id",
	"__syslog_message_msg_counter",
	"__syslog_message_sequence",
}

// headerValues returns the values for headerLabels, except for severity and facility.
func (m *Message) headerValues() [len(headerLabels)][]byte {
	return [...][]byte{nil, nil, m.Host, m.App, m.Proc, m.ID, m.Counter, m.Sequence}
}

// labelUsage records which labels the rules read. Other labels are not computed, so a process ID
// that changes with each line has no cost, and DNS is not queried.
type labelUsage struct {
	addr, name, data, priority bool
	headers                    [len(headerLabels)]bool
}

// findLabelUsage returns the labels that rules read. data is true if structured data may become
// labels.
func findLabelUsage(rules []*relabel.Config, data bool) (n labelUsage) {
	isUsed := func(name string) bool {
		for _, r := range rules {
			if r.Action == relabel.LabelMap && r.Regex.MatchString(name) {
				return true
			}
			readsTarget := r.Action == relabel.KeepEqual || r.Action == relabel.DropEqual
			if readsTarget && r.TargetLabel == name {
				return true
			}
			for _, source := range r.SourceLabels {
				if string(source) == name {
					return true
				}
			}
		}
		return false
	}

	n.addr = isUsed(labelAddr)
	n.name = isUsed(labelName)
	for i, name := range headerLabels {
		n.headers[i] = isUsed(name)
	}
	n.priority = n.headers[0] || n.headers[1]

	if !data {
		return n
	}
	for _, r := range rules { // the names in structured data are not known in advance
		n.data = n.data || r.Action == relabel.LabelMap
		for _, source := range r.SourceLabels {
			n.data = n.data || strings.HasPrefix(string(source), labelData)
		}
	}
	return n
}

// findStream returns the stream for a message, or nil if the rules drop it.
func (in *batchBuilder) findStream(m *Message, problem string) *logs.Stream {
	n := &in.state.usage
	key := append(in.key[:0], byte(len(problem)))
	if n.priority {
		key = append(key, byte(m.Priority))
	}
	if n.addr || n.name {
		addr := in.peer.addr.As16()
		key = append(key, addr[:]...)
	}
	if n.name {
		key = appendKeyPart(key, in.peer.name)
	}
	for i, value := range m.headerValues() {
		if n.headers[i] {
			key = appendKeyPart(key, value)
		}
	}
	if n.data {
		key = appendKeyPart(key, m.Data)
	}
	in.key = key

	return in.table.Find(key, func() logsource.FoundStream {
		after, keep := logsource.RelabelStream(in.state.Rules, in.buildLabels(m, problem))
		if !keep {
			return logsource.FoundStream{}
		}
		return logsource.FoundStream{Stream: in.table.Stream(sanitizeLabelNames(after))}
	}).Stream
}

// appendKeyPart appends s with a length prefix, which keeps the key unambiguous.
func appendKeyPart[T string | []byte](key []byte, s T) []byte {
	return append(binary.AppendUvarint(key, uint64(len(s))), s...)
}

// buildLabels returns the configured labels, LabelError, and the message labels that rules read.
func (in *batchBuilder) buildLabels(m *Message, problem string) telemetry.Labels {
	n := &in.state.usage
	b := labels.NewBuilder(labels.FromMap(in.listener.cfg.Labels))
	b.Set(LabelError, problem)

	if n.addr {
		b.Set(labelAddr, in.peer.addr.String())
	}
	if n.name {
		b.Set(labelName, telemetry.Text(in.peer.name))
	}
	if n.priority {
		b.Set(headerLabels[0], m.Severity())
		b.Set(headerLabels[1], m.Facility())
	}
	for i, value := range m.headerValues() {
		if len(value) > 0 && n.headers[i] {
			b.Set(headerLabels[i], telemetry.Text(string(value)))
		}
	}
	if n.data {
		forEachParam(m.Data, func(id, name, value string) {
			b.Set(telemetry.Text(labelData+strings.ReplaceAll(id, "@", "_")+"_"+name), telemetry.Text(value))
		})
	}
	return b.Labels()
}

// sanitizeLabelNames returns lset with names that Loki accepts. Senders choose the names in
// structured data, and an invalid one would make Loki reject the lines of other senders too.
func sanitizeLabelNames(lset telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(lset)
	lset.Range(func(l labels.Label) {
		if !model.LegacyValidation.IsValidLabelName(l.Name) {
			b.Del(l.Name)
			telemetry.AddLabel(b, sanitizeLabelName(l.Name), l.Value)
		}
	})
	return b.Labels()
}

// sanitizeLabelName replaces invalid bytes with underscores, and prefixes one if the name is empty
// or starts with a digit.
func sanitizeLabelName(name string) string {
	good := []byte(name)
	for i, ch := range good {
		isLower := ch >= 'a' && ch <= 'z'
		isUpper := ch >= 'A' && ch <= 'Z'
		isLetter := isLower || isUpper
		if ch != '_' && !isDigit(ch) && !isLetter {
			good[i] = '_'
		}
	}

	if len(good) == 0 || isDigit(good[0]) {
		return "_" + string(good)
	}
	return string(good)
}
