package args

import "errors"

// MatchLabels maps each target label to the label of the enriched data that must equal it. It
// returns pairs or, if that is empty, the single pair from the older arguments target and own. own
// defaults to target.
func MatchLabels(pairs map[string]string, target, own string) (map[string]string, error) {
	if len(pairs) == 0 && target == "" {
		return nil, errors.New("no target labels to match: set target_match_label, or a map of several")
	}

	if len(pairs) == 0 {
		if own == "" {
			own = target
		}
		return map[string]string{target: own}, nil
	}

	for of, to := range pairs {
		if of == "" || to == "" {
			return nil, errors.New("names of labels that must match must not be empty")
		}
	}
	return pairs, nil
}
