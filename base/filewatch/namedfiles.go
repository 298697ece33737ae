package filewatch

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
)

// The code in namedfiles*.go detects changes of the files that the arguments of a component name, so that the
// pipeline can update a component whose arguments are the same.

// A Version changes when one of the files is written, replaced, created or removed.
type Version string

// StatArguments returns the version of the files in arguments, a struct with alloy tags.
func StatArguments(arguments any) (version Version) {
	addFiles := func(paths string) {
		for path := range strings.SplitSeq(paths, ",") { // as in script_path
			version += StatFile(path)
		}
	}

	visitBlock(reflect.ValueOf(arguments), func(name string, tag reflect.StructTag, value reflect.Value) {
		if isSettingsFile(name) || tag.Get("check") == "file" {
			visitStrings(value, addFiles)
		}
	})
	return version
}

// StatFile returns the version of one file. It is empty unless that is a regular file.
func StatFile(path string) Version {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return Version(fmt.Sprintf("%q %d %d\n", path, info.Size(), info.ModTime().UnixNano()))
}

// visitBlock calls visit for each attribute in a block or a list of blocks.
func visitBlock(v reflect.Value, visit func(name string, tag reflect.StructTag, value reflect.Value)) {
	v = reflect.Indirect(v)
	if v.Kind() == reflect.Slice {
		for i := range v.Len() {
			visitBlock(v.Index(i), visit)
		}
	}
	if v.Kind() != reflect.Struct {
		return
	}

	for i := range v.NumField() {
		tag := v.Type().Field(i).Tag
		name, flags, isTagged := strings.Cut(tag.Get("alloy"), ",")
		switch {
		case !isTagged:
		case !strings.HasPrefix(flags, "attr"):
			visitBlock(v.Field(i), visit)
		default:
			visit(name, tag, v.Field(i))
		}
	}
}

func visitStrings(v reflect.Value, visit func(string)) {
	v = reflect.Indirect(v)
	switch {
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			visitStrings(v.Index(i), visit)
		}
	case v.Kind() == reflect.String && v.Len() > 0:
		visit(v.String())
	}
}

// isSettingsFile reports whether an argument names a file with settings or credentials. Files with data change
// all the time, and their components follow them.
func isSettingsFile(argument string) bool {
	switch argument {
	case "leases_file", "legacy_positions_file", "scrape_failure_log_file":
		return false
	case "db", "file", "gitleaks_config", "script_path", "script_paths":
		return true
	}

	suffixes := []string{"_file", "_file_path", "_config_path", "_key_path", "_key_tab_path"}
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(argument, suffix) })
}
