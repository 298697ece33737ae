package status

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// hidden replaces redacted text.
const hidden = "(redacted)"

// password matches the user and password of a URL in any text. The @ may be percent-encoded, as
// happens when a target address contains a password.
var password = regexp.MustCompile(`(://[^/\s:@"'` + "`" + `]*):[^/\s"'` + "`" + `]+(?:@|%40)`)

// encodedPassword is like password, for a URL in a parameter of another one.
var encodedPassword = regexp.MustCompile(`(?i)(%3A%2F%2F(?:[\w.~+-]|%25)*%3A)(?:[\w.~+-]|%2[^F]|%[^2].)+%40`)

// token matches a user without a password, which web services treat as a token.
var token = regexp.MustCompile(`(https?://)[^/\s:@"'` + "`" + `]+@`)

// parameter matches a URL parameter whose name indicates a secret.
var parameter = regexp.MustCompile(`(?i)((?:[?&]|\\u0026)(?:[\w.-]*[-_.])?(?:` + secretNames + `)=)[^&\s"'\\` + "`" + `]+`)

// encodedParameter is like parameter, for a URL in a parameter of another one.
var encodedParameter = regexp.MustCompile(`(?i)(%(?:3F|26)(?:[\w.-]*[-_.])?(?:` + secretNames + `)%3D)(?:[\w.~+-]|%2[^6]|%[^2].)+`)

// secretParameter matches the label of such a parameter.
var secretParameter = regexp.MustCompile(`(?i)^` + model.ParamLabelPrefix + `(?:[\w.-]*[-_.])?(?:` + secretNames + `)$`)

const secretNames = `passw\w*|secret|token|credentials?|api_?key|key|sig|signature|assertion`

// addressPassword matches the password of an address without a scheme.
var addressPassword = regexp.MustCompile(`^([^/\s:@]*):[^/\s]+@`)

// HidePasswords returns text with "(redacted)" for each password of a URL, as in
// http://name:password@host/, and for its parameters that are secret by name, as
// in http://host/?token=….
func HidePasswords(text string) string {
	if strings.IndexByte(text, '@') >= 0 || strings.Contains(text, "%40") {
		text = encodedPassword.ReplaceAllString(text, "${1}"+hidden+"%40")
		text = password.ReplaceAllString(text, "${1}:"+hidden+"@")
		text = token.ReplaceAllString(text, "${1}"+hidden+"@")
	}

	if strings.Contains(text, "%3D") {
		text = encodedParameter.ReplaceAllString(text, "${1}"+hidden)
	}
	if strings.IndexByte(text, '=') >= 0 {
		text = parameter.ReplaceAllString(text, "${1}"+hidden)
	}
	return text
}

// HideURL returns a URL without a password, and without parameters that are secret
// by name.
func HideURL(text string) string {
	if _, err := netip.ParseAddrPort(text); err == nil {
		return text
	}

	u, err := url.Parse(text)
	if err != nil {
		return "(not a URL)"
	}
	if u.Host == "" && u.User == nil { // a placeholder, shown as it was typed
		return HidePasswords(text)
	}

	u.RawQuery = strings.TrimPrefix(HidePasswords("?"+u.RawQuery), "?")
	return token.ReplaceAllString(u.Redacted(), "${1}"+hidden+"@")
}

// FindPasswords returns the positions of URL passwords in text. Each span starts at the colon
// before the password and ends after the following @.
func FindPasswords(text []byte) (spans [][2]int) {
	for _, at := range password.FindAllSubmatchIndex(text, -1) {
		spans = append(spans, [2]int{at[3], at[1]})
	}
	return spans
}

// HideLabels returns target labels without the passwords in URLs and addresses, and without
// parameters whose names indicate a secret. A fully redacted value keeps four digits of its hash,
// so that users can see whether two values differ.
func HideLabels(lset telemetry.Labels) telemetry.Labels {
	var b *labels.Builder
	lset.Range(func(l labels.Label) {
		v := hideValue(l)
		if v == l.Value {
			return
		}
		if b == nil {
			b = labels.NewBuilder(lset)
		}
		b.Set(l.Name, v)
	})

	if b == nil {
		return lset
	}
	return b.Labels()
}

// hideValue returns the value of l with secrets redacted.
func hideValue(l labels.Label) string {
	isAddress := l.Name == model.AddressLabel || l.Name == model.InstanceLabel
	switch {
	case isAddress && strings.IndexByte(l.Value, '@') >= 0:
		return addressPassword.ReplaceAllString(HidePasswords(l.Value), "${1}:"+hidden+"@")
	case strings.HasPrefix(l.Name, model.ParamLabelPrefix) && secretParameter.MatchString(l.Name):
		return fmt.Sprintf("(redacted %04x)", xxhash.Sum64String(l.Value)&0xffff)
	}
	return HidePasswords(l.Value)
}
