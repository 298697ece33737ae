package templates

import (
	"crypto/sha256"
	"crypto/sha3"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"text/template"
	"time"

	"github.com/Masterminds/sprig/v3"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

// newFuncMap returns the functions available to templates.
func newFuncMap() template.FuncMap {
	all := sprig.TxtFuncMap()
	all["ToLower"] = strings.ToLower
	all["ToUpper"] = strings.ToUpper
	all["Replace"] = strings.Replace
	all["Trim"] = strings.Trim
	all["TrimLeft"] = strings.TrimLeft
	all["TrimRight"] = strings.TrimRight
	all["TrimPrefix"] = strings.TrimPrefix
	all["TrimSuffix"] = strings.TrimSuffix
	all["TrimSpace"] = strings.TrimSpace

	all["Hash"] = func(salt, text string) string {
		sum := sha3.Sum256([]byte(salt + text))
		return hex.EncodeToString(sum[:])
	}
	all["Sha2Hash"] = func(salt, text string) string {
		sum := sha256.Sum256([]byte(salt + text))
		return hex.EncodeToString(sum[:])
	}

	all["mustToDate"] = parseDate
	all["toDate"] = func(layout, text string) time.Time {
		t, _ := parseDate(layout, text) // the zero time, as in sprig
		return t
	}

	cache := &regexpCache{}
	all["regexReplaceAll"] = func(expr, text, replacement string) (string, error) {
		re, err := cache.get(expr)
		if err != nil {
			return "", err
		}
		return re.ReplaceAllString(text, replacement), nil
	}
	all["regexReplaceAllLiteral"] = func(expr, text, replacement string) (string, error) {
		re, err := cache.get(expr)
		if err != nil {
			return "", err
		}
		return re.ReplaceAllLiteralString(text, replacement), nil
	}
	return all
}

// parseDate is sprig's mustToDate, except that it does not read a foreign zone name as UTC.
func parseDate(layout, text string) (time.Time, error) {
	t, err := time.ParseInLocation(layout, text, time.Local)
	if err != nil || t.Location() == time.Local {
		return t, err
	}

	format, err := timestamps.NewFormat(layout, "")
	if err != nil || !format.NamesZone() {
		return t, err
	}

	ns, ok := format.Parse([]byte(text), time.Now())
	if !ok {
		return time.Time{}, fmt.Errorf("the zone of %q is unknown or ambiguous", text)
	}
	return time.Unix(0, ns), nil
}

// A regexpCache caches compiled expressions, because a template usually uses the same one for every
// line.
type regexpCache struct {
	mu  sync.Mutex
	all map[string]*regexp.Regexp
}

// maxExpressions bounds the cache, because a template may build an expression from the line.
const maxExpressions = 100

func (c *regexpCache) get(expr string) (*regexp.Regexp, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if re := c.all[expr]; re != nil {
		return re, nil
	}

	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, err
	}

	if c.all == nil || len(c.all) == maxExpressions {
		c.all = map[string]*regexp.Regexp{}
	}
	c.all[expr] = re
	return re, nil
}
