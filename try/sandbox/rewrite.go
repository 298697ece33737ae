package sandbox

import (
	"reflect"
	"strings"
)

// RewriteArguments returns a copy of arguments in which edit has replaced the values of attributes.
// edit gets the names of the blocks and of the attribute, joined by dots.
func RewriteArguments(arguments any, edit func(path string, value reflect.Value) reflect.Value) any {
	if arguments == nil {
		return nil
	}
	return rewriteBlock("", reflect.ValueOf(arguments), edit).Interface()
}

func rewriteBlock(path string, block reflect.Value, edit func(string, reflect.Value) reflect.Value) reflect.Value {
	out := reflect.New(block.Type()).Elem()
	out.Set(block)

	switch {
	case block.Kind() == reflect.Pointer && !block.IsNil():
		out.Set(rewriteBlock(path, block.Elem(), edit).Addr())
	case block.Kind() == reflect.Slice:
		out.SetZero()
		for _, element := range block.Seq2() {
			out.Set(reflect.Append(out, rewriteBlock(path, element, edit)))
		}
	case block.Kind() == reflect.Struct:
		for field, value := range out.Fields() {
			switch name, flags, _ := strings.Cut(field.Tag.Get("alloy"), ","); {
			case !value.CanSet():
			case strings.HasPrefix(flags, "attr"):
				value.Set(edit(path+name, value))
			case flags == "squash":
				value.Set(rewriteBlock(path, value, edit))
			case strings.HasPrefix(flags, "block"):
				value.Set(rewriteBlock(path+name+".", value, edit))
			}
		}
	}
	return out
}

// ListInputs returns the receivers and OTLP inputs in arguments or exports. They are comparable.
func ListInputs(body any) (inputs []any) {
	RewriteArguments(body, func(_ string, value reflect.Value) reflect.Value {
		if isInput(value.Type()) {
			inputs = append(inputs, value.Interface())
		} else if isInputList(value) {
			for _, input := range value.Seq2() {
				inputs = append(inputs, input.Interface())
			}
		}
		return value
	})
	return inputs
}

func isInputList(v reflect.Value) bool { return v.Kind() == reflect.Slice && isInput(v.Type().Elem()) }
