package rulesync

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

// A ruler does not record the owner of a namespace, so the name must identify it. Without a
// template, the name contains the prefix and the object's UID:
//
//	alloy/shop/web/61061eff-4b08-4b19-8b5c-1f4c4b2a8a34
//
// A template produces the readable part of the name, which is followed by two hashes:
//
//	shop/web-k3f9atg2m0
//	         ├───┘├───┘
//	         │    └ checksum of the preceding text and the prefix
//	         └ hash of the object's UID
//
// Both forms are recognised regardless of the current template, so old names are replaced when the
// template changes. Writers with another prefix compute another checksum.

// A Template produces the readable part of namespace names. The zero value selects the default
// names.
type Template struct{ t *template.Template }

// templateData holds the fields available to a Template.
type templateData struct {
	Namespace, Name     string
	Labels, Annotations map[string]string
}

// ParseTemplate parses a text/template. For "" it returns the zero value.
func ParseTemplate(text string) (Template, error) {
	if text == "" {
		return Template{}, nil
	}

	t, err := template.New("name").Parse(text)
	if err == nil {
		err = t.Execute(new(strings.Builder), templateData{}) // detects unknown fields; label names vary by object
	}
	if err != nil {
		return Template{}, fmt.Errorf("%s; a template may use .Namespace, .Name, .Labels and .Annotations "+
			"of the object, such as {{ .Namespace }}/{{ .Name }}", strings.TrimPrefix(err.Error(), "template: "))
	}
	return Template{t.Option("missingkey=error")}, nil
}

// Namespace returns the ruler namespace for the groups of an object.
func (s Settings) Namespace(r *monitoringv1.PrometheusRule) (string, error) {
	if s.Template.t == nil {
		return strings.Join([]string{s.Prefix, r.Namespace, r.Name, string(r.UID)}, s.Separator), nil
	}

	var out strings.Builder
	if err := s.Template.t.Execute(&out, templateData{r.Namespace, r.Name, r.Labels, r.Annotations}); err != nil {
		return "", fmt.Errorf("the template for its ruler namespace failed: %s",
			strings.TrimPrefix(err.Error(), "template: "))
	}

	text := strings.Join(strings.Fields(out.String()), " ")
	if text == "" {
		return "", errors.New("the template for its ruler namespace produced an empty name")
	}

	text += "-" + shortHash(string(r.UID))
	return text + s.checksum(text), nil
}

// shortHash returns a hash of text as five letters and digits.
func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return strings.ToLower(base32.HexEncoding.EncodeToString(sum[:5]))[:5]
}

func (s Settings) checksum(text string) string { return shortHash(s.Prefix + "\x00" + text) }

var (
	uidSuffix  = regexp.MustCompile(`[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$`)
	hashSuffix = regexp.MustCompile(`-([0-9a-v]{5})[0-9a-v]{5}$`)
)

// objectHash returns the shortHash of the UID of the object that a ruler namespace belongs to. It
// returns "" unless the name was generated with this prefix.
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
