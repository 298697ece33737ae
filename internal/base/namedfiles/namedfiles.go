// Package namedfiles detects changes of the files that the arguments of a component name, so that a reload
// can update a component whose arguments are the same.
package namedfiles

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
)

// A Version changes when one of the files is written, replaced, created or removed.
type Version string

// Stat returns the version of the files in arguments, a struct with alloy tags.
func Stat(arguments any) Version {
	var version []byte
	visitBlock(reflect.ValueOf(arguments), func(paths string) {
		for path := range strings.SplitSeq(paths, ",") { // as in script_path
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				version = fmt.Appendf(version, "%q %d %d\n", path, info.Size(), info.ModTime().UnixNano())
			}
		}
	})
	return Version(version)
}

// visitBlock calls visit for each argument with a path in a block or a list of blocks.
func visitBlock(v reflect.Value, visit func(string)) {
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
		case isSettingsFile(name) || tag.Get("check") == "file":
			visitStrings(v.Field(i), visit)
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
