package loki

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/common/model"
)

// CheckLabels reports labels that would make receivers reject a line.
func CheckLabels(set map[string]string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !model.LegacyValidation.IsValidLabelName(name) {
			errs = append(errs, fmt.Errorf(
				"labels: the name %q may have only letters, digits and _, and must not begin with a digit", name))
		}
		if !utf8.ValidString(set[name]) {
			errs = append(errs, fmt.Errorf("labels: the value of %q is not valid UTF-8", name))
		}
	}
	return errors.Join(errs...)
}
