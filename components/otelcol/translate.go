package otelcol

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/attributesprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	"github.com/divvy-collector/divvy/otel/runner"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// values is an upstream configuration as it is read from YAML.
type values = map[string]any

// translate writes the arguments in v, a value of s.typ, into m.
func (s *schema) translate(v reflect.Value, m values) error {
	var errs []error
	for i, f := range s.fields {
		errs = append(errs, f.translate(v.Field(i), m))
	}
	for _, rewrite := range s.rewrites {
		rewrite(m)
	}

	if e := v.FieldByName("Enabled"); e.IsValid() && !e.IsNil() {
		m["enabled"] = e.Elem().Bool()
	}
	return errors.Join(errs...)
}

func (f field) translate(v reflect.Value, m values) error {
	switch {
	case f.repeated && v.Len() > 0:
		return f.translateRepeated(v, m)
	case f.repeated, v.IsNil() && f.defaultValue == nil:
	case v.IsNil():
		setValue(m, f.key, f.defaultValue)
	case f.block != nil:
		return f.block.translate(v.Elem(), ensureSection(m, f.key))
	default:
		return f.translateAttribute(v.Elem().Interface(), m)
	}
	return nil
}

// translateRepeated writes the blocks in the slice v into m, as a list.
func (f field) translateRepeated(v reflect.Value, m values) error {
	list := make([]any, v.Len())
	for i := range list {
		element := values{}
		if err := f.block.translate(v.Index(i), element); err != nil {
			return err
		}
		list[i] = element
	}

	if f.convert == nil {
		setValue(m, f.key, list)
		return nil
	}
	converted, err := f.convert(list)
	setValue(m, f.key, converted)
	return err
}

// translateAttribute writes the value of an attribute that is set into m.
func (f field) translateAttribute(argument any, m values) error {
	value := toUpstreamValue(argument)
	if f.convert != nil {
		var err error
		value, err = f.convert(value)
		if _, hasPath := errors.AsType[kinds.ArgumentError](err); hasPath {
			return err
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}

	if u, ok := value.(unusableAddress); ok {
		u.argument = f.name
		value = u
	}
	setValue(m, f.key, value)
	return nil
}

// ensureSection returns the map at key in m, creating it if necessary.
func ensureSection(m values, key []string) values {
	for _, k := range key {
		next, ok := m[k].(values)
		if !ok {
			next = values{}
			m[k] = next
		}
		m = next
	}
	return m
}

// setValue sets the value at key. If two arguments map to the same list, their elements are
// concatenated.
func setValue(m values, key []string, value any) {
	in := ensureSection(m, key[:len(key)-1])
	name := key[len(key)-1]
	if before, ok := in[name].([]any); ok {
		value = append(before, value.([]any)...)
	}
	in[name] = value
}

// toUpstreamValue converts secrets and handlers to plain strings. Like other components, it removes
// the line breaks that editors and echo append to a file with a secret.
func toUpstreamValue(v any) any {
	switch v := v.(type) {
	case alloytypes.Secret:
		return strings.TrimRight(string(v), "\r\n")
	case map[string]alloytypes.OptionalSecret:
		m := values{}
		for name, s := range v {
			m[name] = strings.TrimRight(s.Value, "\r\n")
		}
		return m
	case Handler:
		return v.id().String()
	}
	return v
}

// buildConfig converts arguments to the upstream configuration and validates it. It also returns
// the values from which the configuration was decoded.
func (k *kind) buildConfig(args any) (component.Config, values, error) {
	m := values{}
	if err := k.schema().translate(reflect.ValueOf(args), m); err != nil {
		return nil, nil, err
	}
	replaceUnusable(m)
	completeBatch(m)
	if protocol, ok := m["protocol"].(values); ok { // of otelcol.exporter.loadbalancing
		otlp, _ := protocol["otlp"].(values)
		completeBatch(otlp)
	}
	if k.adjust != nil {
		k.adjust(m)
	}

	// Validation must not depend on this machine. The upstream check of root_path also stores the path
	// in a global variable, and rejects any other path afterwards.
	portable := maps.Clone(m)
	delete(portable, "root_path")

	cfg, err := k.decodeConfig(portable)
	if err == nil && k.hasQueue {
		cfg, err = k.decodeConfig(k.disableQueue(m))
	}

	if err == nil && k.check != nil {
		err = k.check(m)
	}
	if err == nil && k.compiles {
		err = runner.Check(k.factory, cfg, findOutput(args).listSignals()...)
	}
	if err == nil && m["root_path"] != nil {
		cfg, err = k.unmarshalConfig(m)
	}
	return cfg, m, k.schema().translateError(err)
}

// disableQueue returns m for an exporter that keeps no request, and returns its result.
func (k *kind) disableQueue(m values) values {
	m = maps.Clone(m)
	for _, f := range k.schema().fields {
		switch f.name {
		case "sending_queue", "remote_write_queue":
			m[f.name] = values{"enabled": false}
		case "retry_on_failure":
			m[f.name] = k.adjustRetries(f, m)
		}
	}
	return m
}

// adjustRetries returns the values of the block retry_on_failure. An added exporter keeps its retries and
// gets no time limit, because it may report the last temporary failure as permanent.
func (k *kind) adjustRetries(f field, m values) values {
	if !k.isAdded {
		return values{"enabled": false}
	}

	retry := values{}
	given, _ := m[f.name].(values)
	maps.Copy(retry, given)

	isTimeLimit := func(f field) bool { return f.name == "max_elapsed_time" }
	if f.block != nil && slices.ContainsFunc(f.block.fields, isTimeLimit) {
		retry["max_elapsed_time"] = time.Duration(0)
	}
	return retry
}

func (k *kind) decodeConfig(m values) (component.Config, error) {
	if queue, _ := m["sending_queue"].(values); queue[maxBytes.name] != nil { // not an upstream setting
		queue = maps.Clone(queue)
		delete(queue, maxBytes.name)
		m = maps.Clone(m)
		m["sending_queue"] = queue
	}

	cfg, err := k.unmarshalConfig(m)
	if err != nil {
		return nil, err
	}

	if c, ok := cfg.(*attributesprocessor.Config); ok && len(c.Settings.Actions) == 0 {
		return cfg, nil // a no-op processor, as Grafana's chart configures it
	}
	if c, ok := cfg.(*otlpreceiver.Config); ok && lacksProtocol(c) {
		return cfg, nil // Alloy accepts it; lintOTLP warns
	}
	return cfg, confmap.Validate(cfg)
}

func (k *kind) unmarshalConfig(m values) (component.Config, error) {
	cfg := k.factory().CreateDefaultConfig()
	return cfg, confmap.NewFromStringMap(m).Unmarshal(cfg)
}

// findExtensions returns the extensions that the arguments refer to.
func findExtensions(v reflect.Value) (list []*runner.Extension) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return findExtensions(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, findExtensions(v.Index(i))...)
		}
	case reflect.Struct:
		if h, ok := v.Interface().(Handler); ok {
			if h.Extension != nil {
				list = append(list, h.Extension)
			}
			return list
		}
		for f := range v.Type().Fields() {
			if _, tagged := f.Tag.Lookup("alloy"); tagged {
				list = append(list, findExtensions(v.FieldByIndex(f.Index))...)
			}
		}
	}
	return list
}

// Upstream errors give their location as "grpc::tls: message" or as "'grpc.tls' message".
var (
	leadingKeyPattern = regexp.MustCompile(`^([\w:\[\]]+?): `)
	quotedKeyPattern  = regexp.MustCompile(`'([\w.\[\]]+)'`)
	indexPattern      = regexp.MustCompile(`\[\d+\]|\b\d+\b`)
)

// messageReplacer rewrites upstream messages that use Go field names or omit the remedy.
var messageReplacer = strings.NewReplacer(
	"must specify at least one scraper when using host_metrics receiver",
	"add at least one scraper, such as scrapers { cpu { } }",
	"no TokenURL", "no token_url",
	"no ClientID", "no client_id",
	"no ClientSecret", "no client_secret",
	"greater or equal to send_batch_size", "greater or equal to send_batch_size, or 0; it is 3000 by default",
)

// translateError rewrites an upstream error to use argument names. It returns one kinds.ArgumentError for
// each line.
func (s *schema) translateError(err error) error {
	if err == nil {
		return nil
	}

	var errs []error
	text := strings.TrimPrefix(err.Error(), "decoding failed due to the following error(s):")
	for line := range strings.Lines(messageReplacer.Replace(text)) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}

		var key []string // without list indices
		if m := leadingKeyPattern.FindStringSubmatch(line); m != nil {
			key = strings.Split(indexPattern.ReplaceAllString(m[1], ""), "::")
			line = line[len(m[0]):]
		} else if m := quotedKeyPattern.FindStringSubmatch(line); m != nil {
			key = strings.Split(indexPattern.ReplaceAllString(m[1], ""), ".")
		}

		path, in := s.findPath(slices.DeleteFunc(key, func(k string) bool { return k == "" }))
		line = in.replaceKeyNames(line)
		if n := len(path); n > 0 {
			line = strings.Join(path, " > ") + ": " + strings.TrimPrefix(line, "'"+path[n-1]+"' ")
		}
		errs = append(errs, kinds.ArgumentError{Path: path, Text: line})
	}
	return errors.Join(errs...)
}

// findPath returns the argument path for the longest known prefix of an upstream key, and the
// innermost block on that path.
func (s *schema) findPath(key []string) (path []string, in *schema) {
	for _, f := range s.fields {
		n := len(f.key)
		switch {
		case n > len(key) || !slices.Equal(f.key, key[:n]):
		case f.block == nil:
			return []string{f.name}, s
		default:
			inner, in := f.block.findPath(key[n:])
			if n > 0 || len(inner) > 0 { // a squashed struct has no key of its own
				return append([]string{f.name}, inner...), in
			}
		}
	}
	return nil, s
}

// replaceKeyNames replaces upstream keys in text with argument names.
func (s *schema) replaceKeyNames(text string) string {
	for _, f := range s.fields {
		if n := len(f.key); n > 0 && f.key[n-1] != f.name {
			text = regexp.MustCompile(`\b`+regexp.QuoteMeta(f.key[n-1])+`\b`).ReplaceAllLiteralString(text, f.name)
		}
	}
	return text
}
