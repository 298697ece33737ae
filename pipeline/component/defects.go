package component

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A Defect is an argument with which a component cannot work, but which does not prevent the rest
// of the configuration from running. One file often serves many machines, and some of them lack a
// variable or a certificate.
type Defect struct {
	ArgumentError
	Blocks  []int // for the first names of Path, the index among the blocks with that name
	MayPass bool  // it may be resolved without a change of the arguments
}

// A DefectFinder is a block with checks that its tags cannot express. The method must have a value
// receiver.
type DefectFinder interface{ FindDefects() []Defect }

// ListDefect returns err as the defect of an argument, unless it is nil.
func ListDefect(err error, argument string) []Defect {
	if err == nil {
		return nil
	}
	return []Defect{NewDefect(err, argument)}
}

// NewDefect returns the defect of the argument at the end of path.
func NewDefect(err error, path ...string) Defect {
	return Defect{Path: path, Text: strings.Join(path, " > ") + ": " + err.Error()}
}

// FindDefects returns the defects of arguments. A tag selects the check of a field:
//
//	check:"url"           it must pass CheckURL
//	check:"optional url"  the same, unless it is empty
//	check:"url or socket" the same, unless it is unix://PATH
//	check:"host"          it must be empty, an IP address or a name
//	check:"host and port" the same with a valid port, unless it is empty
//	check:"file"          the file must exist, if one is named
//
// Arguments with names such as ca_file, cert_file and key_file need no tag.
func (k Kind) FindDefects(args any) []Defect {
	defects := findBlockDefects(reflect.ValueOf(args), nil, nil)
	if k.findDefects != nil {
		defects = append(defects, k.findDefects(args)...)
	}
	return defects
}

var certificateFile = regexp.MustCompile(`(^|_)(ca|cert|key)_file$`)

// A taggedField is a field of a block, with its parsed tags.
type taggedField struct {
	index              int
	name, flags, check string
}

// taggedFields caches the results of listFields, which depend only on the type.
var taggedFields sync.Map // reflect.Type -> []taggedField

// listFields returns the fields of struct type t.
func listFields(t reflect.Type) []taggedField {
	if cached, ok := taggedFields.Load(t); ok {
		return cached.([]taggedField)
	}

	var fields []taggedField
	for f := range t.Fields() {
		name, flags, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		fields = append(fields, taggedField{f.Index[0], name, flags, f.Tag.Get("check")})
	}

	taggedFields.Store(t, fields)
	return fields
}

// findBlockDefects visits nested blocks. It does not enter the values of arguments, such as targets.
func findBlockDefects(block reflect.Value, path []string, indexes []int) (defects []Defect) {
	block = reflect.Indirect(block)
	if block.Kind() != reflect.Struct {
		return nil
	}

	if finder, ok := reflect.TypeAssert[DefectFinder](block); ok {
		for _, d := range finder.FindDefects() {
			d.Text = strings.Join(append(slices.Clip(path), d.Text), " > ")
			d.Path = slices.Concat(path, d.Path)
			d.Blocks = indexes
			defects = append(defects, d)
		}
	}

	for _, field := range listFields(block.Type()) {
		value := reflect.Indirect(block.Field(field.index))
		visit := func(inner reflect.Value, index int) {
			innerPath := append(slices.Clip(path), field.name)
			innerIndexes := append(slices.Clip(indexes), index)
			defects = append(defects, findBlockDefects(inner, innerPath, innerIndexes)...)
		}

		isBlock := strings.HasPrefix(field.flags, "block")
		switch {
		case field.flags == "squash":
			defects = append(defects, findBlockDefects(value, path, indexes)...)
		case isBlock && value.Kind() == reflect.Slice:
			for i := range value.Len() {
				visit(value.Index(i), i)
			}
		case isBlock:
			visit(value, 0)
		case value.Kind() == reflect.String:
			if err := checkText(field.name, field.check, value.String()); err != nil {
				d := NewDefect(err, append(slices.Clip(path), field.name)...)
				d.Blocks = indexes
				d.MayPass = errors.Is(err, errMissingFile)
				defects = append(defects, d)
			}
		}
	}
	return defects
}

var errMissingFile = errors.New("does not exist yet")

// checkText applies the check that a tag selects to the value of the argument name.
func checkText(name, check, text string) error {
	switch {
	case check == "url",
		check == "optional url" && text != "",
		check == "url or socket" && !strings.HasPrefix(text, "unix://"):
		return CheckURL(text)
	case check == "host":
		return checkHost(text)
	case check == "host and port" && text != "":
		return CheckHostAndPort(text)
	case text != "" && isFileArgument(name, check):
		if _, err := os.Stat(text); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the file %s %w", text, errMissingFile)
		}
	}
	return nil
}

// isFileArgument reports whether the value of an argument is the path of a file that must exist.
func isFileArgument(name, check string) bool {
	if check == "file" {
		return true
	}
	return strings.HasSuffix(name, "_file") && certificateFile.MatchString(name)
}

// CheckURL requires an absolute URL for HTTP. The error does not quote it, because a password
// cannot be recognised in an invalid URL.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	lower := strings.ToLower(text)

	switch {
	case text == "":
		return errors.New("it is empty; write a URL that begins with http:// or https://")
	case !strings.HasPrefix(lower, "http://") && !strings.HasPrefix(lower, "https://"):
		return errors.New("it must begin with http:// or https://")
	case err != nil:
		return errors.New("it is not a valid URL; remove spaces and line breaks, and escape special characters")
	case u.Host == "" || u.Host == ":":
		return errors.New("it must name a host")
	}
	return nil
}
