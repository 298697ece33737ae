package convert_test

import (
	"encoding"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/aws"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/discovery/platforms"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// listKinds returns the component types that a conversion can produce.
var listKinds = sync.OnceValue(func() []component.Kind {
	return slices.DeleteFunc(components.All(), func(k component.Kind) bool {
		return strings.HasPrefix(k.Name, "otelcol.") || strings.HasPrefix(k.Name, "prometheus.exporter.")
	})
})

// decodeResult validates a converted configuration and returns the effective arguments of its
// first component of a type, defaults included. It starts no component.
func decodeResult(r convert.Result, kind string) (flatValues, error) {
	if r.ArgumentErrors != nil {
		return nil, r.ArgumentErrors
	}
	if _, err := pipeline.Check(pipeline.Config{Kinds: listKinds(), Level: component.Experimental}, map[string][]byte{"x.alloy": r.Text}); err != nil {
		return nil, err
	}
	file, err := parser.ParseFile("x.alloy", r.Text)
	if err != nil {
		return nil, err
	}
	for _, statement := range file.Body {
		block := statement.(*ast.BlockStmt)
		if block.GetBlockName() != kind {
			continue
		}
		block.Body = slices.DeleteFunc(block.Body, func(s ast.Stmt) bool {
			a, ok := s.(*ast.AttributeStmt)
			if ok && slices.Contains([]string{"targets", "path_targets", "forward_to"}, a.Name.Name) {
				a.Value = &ast.ArrayExpr{}
			}
			return ok && a.Name.Name == "relabel_rules"
		})
		var vars graph.Vars
		i := slices.IndexFunc(listKinds(), func(k component.Kind) bool { return k.Name == kind })
		arguments, ds := graph.Decode(block, listKinds()[i].Arguments(), vars)
		if len(ds) > 0 {
			return nil, ds
		}
		if a, ok := arguments.(platforms.Arguments); ok && kind != "discovery.consulagent" {
			return flatten(platforms.Source(a)), nil
		}
		return flatten(arguments), nil
	}
	return flatValues{}, nil
}

// flatValues holds the non-zero values of a configuration by path, such as "tls_config.ca_file".
// The items of a list of blocks share a path.
type flatValues map[string]string

// flatten returns the values of a struct with yaml or alloy tags.
func flatten(config any) flatValues {
	values := flatValues{}
	values.addValue("", reflect.ValueOf(config))
	return values
}

func joinPath(path, name string) string { return strings.Trim(path+"."+name, ".") }

func (f flatValues) addText(path, text string) {
	if text != "" {
		f[path] = strings.TrimPrefix(f[path]+"|"+text, "|")
	}
}

func (f flatValues) addValue(path string, v reflect.Value) {
	if !v.IsValid() || v.IsZero() {
		return
	}
	switch x := v.Interface().(type) {
	case args.HTTPClient:
		f.addValue(path, reflect.ValueOf(x.Prometheus()))
	case args.TLS:
		f.addValue(path, reflect.ValueOf(x.Prometheus()))
	case commonconfig.Header:
		f.addValue(path, reflect.ValueOf(x.Values))
		f.addValue(path, reflect.ValueOf(x.Secrets))
		f.addValue(joinPath(path, "files"), reflect.ValueOf(x.Files))
	case commonconfig.URL:
		f.addText(path, x.URL.String())
	case aws.SDConfig: // the configuration of the role takes effect
		for _, service := range v.Fields() {
			if service.Kind() == reflect.Pointer {
				f.addValue(path, service)
			}
		}
	case commonconfig.HTTPClientConfig:
		_ = x.Validate() // turns bearer tokens into authorization, which not all loaders do
		f.addStruct(path, reflect.ValueOf(x))
	case time.Duration:
		f.addText(path, x.String())
	case model.Duration:
		f.addText(path, time.Duration(x).String())
	default:
		f.addByKind(path, v)
	}
}

func (f flatValues) addByKind(path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		f.addValue(path, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			f.addValue(path, v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			f.addValue(joinPath(path, key.String()), value)
		}
	case reflect.Struct:
		f.addStruct(path, v)
	case reflect.Int64:
		f.addText(path, fmt.Sprint(v.Int()))
	case reflect.String:
		f.addText(path, v.String())
	default:
		f.addText(path, fmt.Sprint(v.Interface()))
	}
}

func (f flatValues) addStruct(path string, v reflect.Value) {
	if m, ok := v.Interface().(encoding.TextMarshaler); ok && v.Type().Name() != "Regexp" {
		text, _ := m.MarshalText()
		f.addText(path, string(text))
		return
	}
	if s, ok := v.Interface().(fmt.Stringer); ok && v.Type().Name() == "Regexp" {
		f.addText(path, s.String())
		return
	}
	for field, value := range v.Fields() {
		if name, ok := getSettingName(field); ok {
			f.addValue(joinPath(path, name), value)
		}
	}
}

// getSettingName returns the name of a field in a configuration file, or "" if it is inlined.
func getSettingName(field reflect.StructField) (name string, ok bool) {
	tag, tagged := field.Tag.Lookup("alloy")
	if !tagged {
		tag = field.Tag.Get("yaml")
	}
	name, option, _ := strings.Cut(tag, ",")
	if name == "" && !strings.Contains(option, "inline") && option != "squash" && !field.Anonymous {
		name = strings.ToLower(field.Name)
	}
	return name, field.IsExported() && name != "-" && field.Type != reflect.TypeFor[*http.Client]()
}

// isReported reports whether a note names the setting at path or a block around it.
func isReported(r convert.Result, path string) bool {
	return slices.ContainsFunc(r.Notes, func(n convert.Note) bool {
		return slices.ContainsFunc(strings.Split(path, "."), func(name string) bool {
			return slices.Contains(strings.Fields(strings.ReplaceAll(n.Text, ":", " ")), name)
		})
	})
}
