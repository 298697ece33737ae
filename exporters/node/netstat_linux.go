package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/node_exporter/collector"
)

// A netstatCollector exports the selected counters of the kernel's network protocols. That of
// node_exporter omits the third of them that its library lacks, such as all of MPTcpExt.
type netstatCollector struct {
	dir      string
	selected *regexp.Regexp // matches PROTOCOL_NAME
}

func newNetstatCollector(*slog.Logger) (collector.Collector, error) {
	selected, err := regexp.Compile(readFlag("collector.netstat.fields"))
	return netstatCollector{filepath.Join(readFlag("path.procfs"), "net"), selected}, err
}

// A netstatField is one counter, as the kernel prints it.
type netstatField struct{ protocol, name, value string }

func (c netstatCollector) Update(ch chan<- prometheus.Metric) error {
	extended, extendedErr := readNetstatTables(filepath.Join(c.dir, "netstat"))
	standard, standardErr := readNetstatTables(filepath.Join(c.dir, "snmp"))
	ipv6, ipv6Err := readNetstatList(filepath.Join(c.dir, "snmp6"))
	if err := errors.Join(extendedErr, standardErr, ipv6Err); err != nil {
		return err
	}

	for _, f := range slices.Concat(extended, standard, ipv6) {
		key := f.protocol + "_" + f.name
		if !c.selected.MatchString(key) {
			continue
		}

		value, err := strconv.ParseFloat(f.value, 64)
		if err != nil {
			return fmt.Errorf("read %s: %w", key, err)
		}
		desc := prometheus.NewDesc("node_netstat_"+key, "Statistic "+f.protocol+f.name+".", nil, nil)
		ch <- prometheus.MustNewConstMetric(desc, prometheus.UntypedValue, value)
	}
	return nil
}

// readNetstatTables reads pairs of lines such as "Udp: InErrors NoPorts" and "Udp: 0 7".
func readNetstatTables(path string) (fields []netstatField, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	for table := range slices.Chunk(slices.Collect(strings.Lines(string(text))), 2) {
		protocol, header, _ := strings.Cut(table[0], ":")
		_, row, _ := strings.Cut(strings.Join(table[1:], ""), ":")
		names, values := strings.Fields(header), strings.Fields(row)
		if len(names) != len(values) {
			return nil, fmt.Errorf("read %s: %s has %d names and %d values", path, protocol, len(names), len(values))
		}

		for i, name := range names {
			fields = append(fields, netstatField{protocol, name, values[i]})
		}
	}
	return fields, nil
}

// readNetstatList reads lines such as "Udp6NoPorts 7". The file is missing if IPv6 is disabled.
func readNetstatList(path string) (fields []netstatField, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for line := range strings.Lines(string(text)) {
		protocol, rest, _ := strings.Cut(line, "6")
		if words := strings.Fields(rest); len(words) == 2 {
			fields = append(fields, netstatField{protocol + "6", words[0], words[1]})
		}
	}
	return fields, err
}
