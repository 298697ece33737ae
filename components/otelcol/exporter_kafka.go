package otelcol

import (
	"fmt"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/otel/wire"
)

// adjustKafkaExporter makes topic and encoding the defaults of the signals, and turns the
// partitioners from booleans into blocks.
func adjustKafkaExporter(m values) {
	topic, _ := m["topic"].(string)
	encoding, _ := m["encoding"].(string)
	delete(m, "topic")
	delete(m, "encoding")

	supports := func(s wire.Signal) bool { return slices.Contains(listKafkaEncodings(s), encoding) }
	isUnknown := encoding != "" && !slices.ContainsFunc(wire.Signals[:], supports) // checkKafkaSignals reports it
	for _, signal := range wire.Signals {
		section := ensureSection(m, []string{signal.String()})
		if section["topic"] == nil && topic != "" {
			section["topic"] = topic
		}
		if section["encoding"] == nil && (supports(signal) || isUnknown) {
			section["encoding"] = encoding
		}
	}

	if m["brokers"] == nil {
		m["brokers"] = []string{"localhost:9092"} // the default, for the status of the queue
	}

	partitioners, _ := m["record_partitioner"].(values)
	for name, value := range partitioners {
		if isChosen, ok := value.(bool); isChosen {
			partitioners[name] = values{}
		} else if ok {
			delete(partitioners, name)
		}
	}
}

// checkKafkaSignals reports invalid topics and unknown encodings.
func checkKafkaSignals(m values) error {
	for _, signal := range wire.Signals {
		if topic, ok := ensureSection(m, []string{signal.String()})["topic"].(string); ok && strings.ContainsAny(topic, " ,*^") {
			return fmt.Errorf("%s::topic: %q is not a name; use letters, digits, dots, - and _", signal, topic)
		}

		if name, ok := ensureSection(m, []string{signal.String()})["encoding"]; ok {
			if _, err := requireOneOf(listKafkaEncodings(signal)...)(name); err != nil {
				return fmt.Errorf("%s::encoding: %w", signal, err)
			}
		}
	}
	return nil
}

func listKafkaEncodings(signal wire.Signal) []string {
	more := map[wire.Signal][]string{wire.Logs: {"raw"}, wire.Traces: {"jaeger_proto", "jaeger_json", "zipkin_proto", "zipkin_json"}}
	return append([]string{"otlp_proto", "otlp_json"}, more[signal]...)
}

// listKafkaHeaders returns the headers of a sender's request that the exporter reads.
func listKafkaHeaders(m values) []string {
	included, _ := m["include_metadata_keys"].([]string)
	names := slices.Clone(included)
	for _, signal := range wire.Signals {
		section, _ := m[signal.String()].(values)
		for _, argument := range []string{"topic_from_metadata_key", "message_key_from_metadata_key"} {
			if name, _ := section[argument].(string); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}
