package rules

import (
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"text/template"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
)

// A ruler keeps a name and rules, and no word about whose they are. So the name says it.
// Without a template it has our prefix and the object's UID:
//
//	alloy/shop/web/61061eff-4b08-4b19-8b5c-1f4c4b2a8a34
//
// A template makes the readable part. The rest is a mark:
//
//	shop/web-k3f9atg2m0
//	         ├───┘├───┘
//	         │    └ check of all that stands before it, and our prefix
//	         └ the object, by its UID
//
// Both are recognised whatever the template is now, so after a change of it the old names
// are replaced. Nobody with another prefix has the same check.

// A Template makes the readable part of names. The zero value makes none.
type Template struct{ t *template.Template }

// templateData is what a template may use.
type templateData struct {
	Namespace, Name     string
	Labels, Annotations map[string]string
}

// ParseTemplate reads a template of package text/template; "" is the zero value.
func ParseTemplate(text string) (Template, error) {
	if text == "" {
		return Template{}, nil
	}
	t, err := template.New("name").Parse(text)
	if err == nil {
		err = t.Execute(new(strings.Builder), templateData{}) // labels differ, fields do not
	}
	if err != nil {
		return Template{}, fmt.Errorf("%s; a template may use .Namespace, .Name, .Labels and .Annotations of the object, such as {{ .Namespace }}/{{ .Name }}", strings.TrimPrefix(err.Error(), "template: "))
	}
	return Template{t.Option("missingkey=error")}, nil
}

// Namespace returns where the ruler has the groups of an object.
func (s Settings) Namespace(r *monitoringv1.PrometheusRule) (string, error) {
	if s.Template.t == nil {
		return strings.Join([]string{s.Prefix, r.Namespace, r.Name, string(r.UID)}, s.Separator), nil
	}
	var out strings.Builder
	if err := s.Template.t.Execute(&out, templateData{r.Namespace, r.Name, r.Labels, r.Annotations}); err != nil {
		return "", fmt.Errorf("the template for the name of its namespace at the ruler does not fit: %s", strings.TrimPrefix(err.Error(), "template: "))
	}
	text := strings.Join(strings.Fields(out.String()), " ")
	if text == "" {
		return "", errors.New("the template for the name of its namespace at the ruler gives no text for it")
	}
	text += "-" + shortHash(string(r.UID))
	return text + s.checksum(text), nil
}

// shortHash returns five letters and digits that stand for a text.
func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return strings.ToLower(base32.HexEncoding.EncodeToString(sum[:5]))[:5]
}

func (s Settings) checksum(text string) string { return shortHash(s.Prefix + "\x00" + text) }

var (
	uidSuffix  = regexp.MustCompile(`[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$`)
	hashSuffix = regexp.MustCompile(`-([0-9a-v]{5})[0-9a-v]{5}$`)
)

// objectHash returns which object a namespace of the ruler is for, in short; "": that of
// nobody with our prefix.
func (s Settings) objectHash(namespace string) string {
	if uid := uidSuffix.FindString(namespace); uid != "" && strings.HasPrefix(namespace, s.Prefix+s.Separator) {
		return shortHash(uid)
	}
	suffix := hashSuffix.FindStringSubmatch(namespace)
	if suffix == nil {
		return ""
	}
	if text := namespace[:len(namespace)-5]; text+s.checksum(text) != namespace {
		return ""
	}
	return suffix[1]
}
