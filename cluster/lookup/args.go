package lookup

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// parseProviderArgs parses "provider=name key=value …". Keys and values that contain spaces,
// quotes, backslashes or equals signs must be double-quoted, with quotes and backslashes escaped by
// a backslash.
func parseProviderArgs(text string) (map[string]string, error) {
	args := map[string]string{}
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		var key, value string
		var err error
		if key, rest, err = cutToken(rest, "= \t"); err != nil {
			return nil, err
		}

		after, ok := strings.CutPrefix(rest, "=")
		if !ok {
			return nil, fmt.Errorf("argument %d: missing '='", len(args)+1) // key may be the rest of a password
		}
		if value, rest, err = cutToken(after, " \t"); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}

		if _, twice := args[key]; twice {
			return nil, fmt.Errorf("%s: duplicate key", key)
		}
		args[key] = value
	}

	if args["provider"] == "" {
		return nil, errors.New("no provider")
	}
	return args, nil
}

// cutToken returns the first token of text and the rest. An unquoted token ends at any character of
// end. Errors do not quote the text, which may contain credentials.
func cutToken(text, end string) (token, rest string, err error) {
	if !strings.HasPrefix(text, `"`) {
		i := strings.IndexAny(text, end)
		if i < 0 {
			i = len(text)
		}
		if i == 0 {
			return "", "", errors.New("missing value")
		}
		if strings.ContainsAny(text[:i], `"=`) {
			return "", "", errors.New(`text with = or " needs double quotes around it`)
		}
		return text[:i], text[i:], nil
	}

	quoted, err := strconv.QuotedPrefix(text)
	if err != nil {
		return "", "", errors.New("unbalanced quotes")
	}
	token, err = strconv.Unquote(quoted)
	return token, text[len(quoted):], err
}
