package otelcol

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configauth"
	"go.opentelemetry.io/collector/config/configgrpc"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/configopaque"
	"go.opentelemetry.io/collector/config/configstorage"

	"github.com/divvy-collector/divvy/otel/resourcedetection"
)

// A schema describes the arguments for one struct of an upstream configuration. It holds a type
// with alloy tags and, for each field, the key of its value in the configuration.
//
//	upstream configuration             arguments
//	mapstructure name                  the same name
//	struct, also behind a pointer      block; if it is absent, the upstream default applies
//	list of structs                    blocks, with the name in the singular
//	squashed client of gRPC or HTTP    block "client"
//	encoding.TextUnmarshaler           string
//	opaque string                      secret
//	authenticator, ID of an extension  handler of otelcol.auth.*
//
// Each attribute is a pointer, which is nil if the attribute is not set. Deviations from these
// rules are listed in exceptions and removedByType. A field whose key differs from its name has the
// key in the tag "collector", for package convert.
type schema struct {
	typ    reflect.Type
	fields []field // in the same order as the fields of typ

	rewrites []func(values) // replace removedSettings in the values of the block
}

// A field is an attribute or a block.
type field struct {
	name         string
	key          []string               // path of the value in the upstream configuration
	block        *schema                // nil: an attribute
	repeated     bool                   // the block may appear several times
	defaultValue any                    // used if the field is not set; nil: the upstream default
	convert      func(any) (any, error) // converts the argument to the upstream value; may be nil
}

// A schemaBuilder builds the schema of one struct.
type schemaBuilder struct {
	kind      string // the component type
	path      string // the block's path; each name is followed by a dot
	ancestors []reflect.Type
	tagged    []reflect.StructField
	fields    []field
	rewrites  []func(values)
}

// deriveSchema returns the schema of struct type t. The extra fields have no key in the
// configuration.
func deriveSchema(kind, path string, t reflect.Type, ancestors []reflect.Type, extra ...reflect.StructField) *schema {
	d := schemaBuilder{kind: kind, path: path, ancestors: append(slices.Clone(ancestors), t)}
	d.addStructFields(t, nil)

	attributes := extraAttributes[kind+" "+strings.TrimSuffix(path, ".")]
	queuesInMemory := kind == "otelcol.exporter.debug" || kind == prometheusServerName
	if path == "sending_queue." && !queuesInMemory {
		attributes = []extraAttribute{maxBytes}
	}
	for _, e := range attributes {
		d.appendField(field{name: e.name, key: e.key, convert: e.convert}, reflect.PointerTo(e.typ), "attr,optional")
	}
	for _, name := range extraBlocks[kind+" "+path] {
		inner := deriveSchema(kind, path+name+".", reflect.TypeFor[struct{}](), d.ancestors)
		d.appendField(field{name: name, block: inner}, reflect.PointerTo(inner.typ), "block,optional")
	}
	return &schema{typ: reflect.StructOf(append(d.tagged, extra...)), fields: d.fields, rewrites: d.rewrites}
}

// appendField adds a field, unless there is one of that name.
func (b *schemaBuilder) appendField(f field, t reflect.Type, tag string) {
	if slices.ContainsFunc(b.fields, func(other field) bool { return other.name == f.name }) {
		return
	}

	tag = fmt.Sprintf(`alloy:"%s,%s"`, f.name, tag)
	if key := strings.Join(f.key, "::"); key != f.name {
		tag += fmt.Sprintf(" collector:%q", key)
	}

	b.tagged = append(b.tagged, reflect.StructField{
		Name: fmt.Sprintf("F%d", len(b.fields)),
		Type: t,
		Tag:  reflect.StructTag(tag),
	})
	b.fields = append(b.fields, f)
}

// addStructFields adds the fields of struct t, whose values belong below key.
func (b *schemaBuilder) addStructFields(t reflect.Type, key []string) {
	for f := range t.Fields() {
		tag, flags, _ := strings.Cut(f.Tag.Get("mapstructure"), ",")
		isPrivate := !f.IsExported() && !f.Anonymous
		isUntagged := tag == "" && flags == "" && !f.Anonymous
		isOmitted := tag == "-" || strings.Contains(flags, "remain")
		if isPrivate || isUntagged || isOmitted {
			continue
		}

		isEmbedded := f.Anonymous && tag == ""
		squashed := isEmbedded || strings.Contains(flags, "squash")
		ft, optional := unwrapType(f.Type)
		isClient := ft == reflect.TypeFor[configgrpc.ClientConfig]() || ft == reflect.TypeFor[confighttp.ClientConfig]()

		switch {
		case squashed && isClient:
			inner := deriveSchema(b.kind, b.path+"client.", ft, b.ancestors)
			required := "block"
			if b.path != "" {
				required = "block,optional" // the enclosing block may be present for other settings
			}
			b.appendField(field{name: "client", key: key, block: inner}, reflect.PointerTo(inner.typ), required)
		case squashed:
			if ft.Kind() == reflect.Struct {
				b.addStructFields(ft, key)
			}
		default:
			if tag == "" {
				tag = strings.ToLower(f.Name)
			}

			x, known := exceptions[b.kind+" "+b.path+tag]
			if !known {
				x = exceptions[t.String()+"."+tag]
			}

			argument := field{
				name:         tag,
				key:          append(slices.Clone(key), tag),
				defaultValue: x.defaultValue,
				convert:      x.convert,
			}
			b.addConfigField(argument, ft, optional, x)
		}
	}

	if removed, ok := removedByType[t]; ok {
		b.addStructFields(removed.fields, key)
		if removed.rewrite != nil {
			b.rewrites = append(b.rewrites, func(m values) { removed.rewrite(ensureSection(m, key)) })
		}
	}
}

// addConfigField adds the field f, whose type in the configuration is t.
func (b *schemaBuilder) addConfigField(f field, t reflect.Type, optional bool, x exception) {
	t = cmp.Or(x.derivedFrom, t)
	repeated := t.Kind() == reflect.Slice && t != headersType && isBlock(t.Elem())
	if repeated && x.typ == nil {
		f.name = toSingular(f.name)
	}
	if x.name != "" {
		f.name = x.name
	}

	switch {
	case x.hidden:
	case x.hoisted:
		b.addStructFields(t, f.key)
	case x.hasSwitches:
		f.convert = convertSwitches(t, strings.Split(b.path+f.name, "."), x.ignored)
		b.appendField(f, reflect.PointerTo(switchesType), "attr,optional")
	case x.typ != nil:
		b.appendField(f, reflect.PointerTo(x.typ), "attr,optional")
	case t == reflect.TypeFor[configauth.Config]():
		f.name = "auth"
		f.convert = toAuthConfig
		b.appendField(f, reflect.TypeFor[*Handler](), "attr,optional")
	case t == reflect.TypeFor[resourcedetection.Switches]():
		b.addBlock(f, structOf(resourcedetection.Attributes(strings.TrimSuffix(b.path, ".")), t.Elem()), false, false)
	case repeated || isBlock(t):
		b.addBlock(f, t, optional, repeated)
	default:
		if p := findAttributeType(t); p != nil {
			b.appendField(f, reflect.PointerTo(p), "attr,optional")
		}
	}
}

// addBlock adds a block, unless its type is one of its own ancestors.
func (b *schemaBuilder) addBlock(f field, t reflect.Type, optional, repeated bool) {
	if repeated {
		t, _ = unwrapType(t.Elem())
	}
	if slices.Contains(b.ancestors, t) {
		return
	}

	var extra []reflect.StructField
	if _, has := t.FieldByName("Enabled"); optional && !has {
		extra = []reflect.StructField{
			{Name: "Enabled", Type: reflect.TypeFor[*bool](), Tag: `alloy:"enabled,attr,optional"`},
		}
	}
	f.block = deriveSchema(b.kind, b.path+f.name+".", t, b.ancestors, extra...)
	f.repeated = repeated

	typ := reflect.PointerTo(f.block.typ)
	if repeated {
		typ = reflect.SliceOf(f.block.typ)
	}
	b.appendField(f, typ, "block,optional")
}

// structOf returns the struct that stands for a map with these keys.
func structOf(keys []string, elem reflect.Type) reflect.Type {
	fields := make([]reflect.StructField, len(keys))
	for i, key := range keys {
		fields[i] = reflect.StructField{
			Name: fmt.Sprint("F", i),
			Type: elem,
			Tag:  reflect.StructTag(fmt.Sprintf("mapstructure:%q", key)),
		}
	}
	return reflect.StructOf(fields)
}

var (
	textUnmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()
	headersType         = reflect.TypeFor[configopaque.MapList]() // written as a map
)

// isBlock reports whether a value of type t is written as a block.
func isBlock(t reflect.Type) bool {
	t, _ = unwrapType(t)
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(textUnmarshalerType)
}

// unwrapType strips pointers and configoptional.Optional from t. It recognises an Optional by its
// GetOrInsertDefault method.
func unwrapType(t reflect.Type) (inner reflect.Type, optional bool) {
	for {
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		} else if get, ok := reflect.PointerTo(t).MethodByName("GetOrInsertDefault"); ok {
			t = get.Type.Out(0).Elem()
			optional = true
		} else {
			return t, optional
		}
	}
}

// toSingular returns the singular of a plural name.
func toSingular(name string) string {
	if stem, ok := strings.CutSuffix(name, "ies"); ok {
		return stem + "y"
	}
	return strings.TrimSuffix(name, "s")
}

// findAttributeType returns the attribute type for the upstream type t, or nil if there is none.
func findAttributeType(t reflect.Type) reflect.Type {
	t, _ = unwrapType(t)
	switch {
	case t == reflect.TypeFor[configopaque.String]():
		return reflect.TypeFor[alloytypes.Secret]()
	case t == headersType:
		return reflect.TypeFor[map[string]alloytypes.OptionalSecret]()
	case t == reflect.TypeFor[component.ID](), t == reflect.TypeFor[configstorage.ID]():
		return reflect.TypeFor[Handler]()
	case reflect.PointerTo(t).Implements(textUnmarshalerType):
		return reflect.TypeFor[string]()
	case t == reflect.TypeFor[time.Duration]():
		return t
	}

	switch t.Kind() {
	case reflect.String:
		return reflect.TypeFor[string]()
	case reflect.Bool:
		return reflect.TypeFor[bool]()
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return reflect.TypeFor[int64]()
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return reflect.TypeFor[uint64]()
	case reflect.Float32, reflect.Float64:
		return reflect.TypeFor[float64]()
	case reflect.Interface:
		return reflect.TypeFor[any]()
	case reflect.Struct:
		return reflect.TypeFor[map[string]any]()
	case reflect.Slice, reflect.Map:
		e := findAttributeType(t.Elem())
		if e == nil || t.Kind() == reflect.Slice {
			return listOf(e)
		}
		return reflect.MapOf(reflect.TypeFor[string](), e)
	}
	return nil
}

func listOf(e reflect.Type) reflect.Type {
	if e == nil {
		return nil
	}
	return reflect.SliceOf(e)
}
