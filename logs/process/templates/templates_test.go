package templates

import (
	"bytes"
	"fmt"
	"testing"
)

type mapValues map[string]string

func (v mapValues) Value(name string) ([]byte, bool) {
	text, ok := v[name]
	return []byte(text), ok
}

func (v mapValues) Each(f func(string, []byte)) {
	for name, value := range v {
		f(name, []byte(value))
	}
}

var line = mapValues{"a": "b", "Value": "Old ", "Entry": "x", "status": "200"}

func TestTextOfTemplates(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		tmpl, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		out, err := tmpl.Execute(nil, line)
		got := string(out)
		if err != nil {
			got = "fails"
		}
		if got != want {
			t.Errorf("%s gives %q; want %q", text, got, want)
		}
	}
	f("{{ .a }}-{{ .Value }}-{{ .Entry }}", "b-Old -x")
	f("{{ .missing }}", "<no value>")
	f("{{ ToUpper .missing }}", "fails")
	f("{{ ToLower .Value | TrimSpace }}!", "old!")
	f(`{{ if eq .status "200" }}ok{{ else }}{{ .status }}{{ end }}`, "ok")
	f(`{{ if eq .status 200 }}ok{{ end }}`, "fails")
	f(`{{ Replace .Value "l" "L" -1 }}`, "OLd ")
	f(`{{ Trim .Value " O" }}{{ TrimLeft .Value "O" }}{{ TrimRight .Value " " }}{{ TrimPrefix .Value "O" }}{{ TrimSuffix .Value "d " }}`, "ldld Oldld Ol")
	f(`{{ regexReplaceAll "(b)" .a "${1}$1" }}{{ regexReplaceAllLiteral "(b)" .a "$1" }}`, "bb$1")
	f(`{{ regexReplaceAll "(" .a "" }}`, "fails")
	f(`{{ .a | Hash "salt" }}`, "997d099266e7fe39fa2552bb2de7eeb317245e339adb822a41fb993f619aa2b3")
	f(`{{ Sha2Hash "salt" .a | trunc 8 }}`, "08cc9527")
	f(`{{ with .a }}{{ . }}{{ $.status }}{{ end }}`, "b200")
	f(`{{ index . "a" }}{{ len . }}`, "b4")
	f(`{{ default "none" .missing }}`, "none")
	f("", "")
}

func TestNamesThatTemplatesRead(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		tmpl, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		names, all := tmpl.Names()
		if got := fmt.Sprint(names, all); got != want {
			t.Errorf("%s reads %s; want %s", text, got, want)
		}
	}
	f(`{{ .b }}{{ ToUpper .a }}{{ .a }}`, "[a b] false")
	f(`{{ with .a }}{{ . }}{{ $.c }}{{ else }}{{ .d }}{{ end }}`, "[a c d] false")
	f(`{{ if .a }}{{ . }}{{ end }}`, "[a] true")
	f(`{{ range $k, $v := . }}{{ $k }}{{ end }}`, "[] true")
	f(`{{ (index $ "x") }}`, "[] true")
	f(`{{ define "x" }}{{ .y }}{{ end }}{{ template "x" . }}`, "[y] true")
	if _, err := Parse("{{ nope }}"); err == nil {
		t.Error("an unknown function is accepted")
	}
}

// The fast path agrees with text/template.
func FuzzJoinedPartsAreTheTemplate(f *testing.F) {
	f.Add("{{ .a }}-{{- .Value }}/* x */{{/* y */}}{{ .missing }}")
	f.Add("{{.a}}{{.status}} x")
	f.Fuzz(func(t *testing.T, text string) {
		tmpl, err := Parse(text)
		if err != nil || tmpl.parts == nil {
			return
		}
		data := map[string]any{}
		for name, value := range line {
			data[name] = value
		}
		var want bytes.Buffer
		if err := tmpl.full.Execute(&want, data); err != nil {
			t.Fatal(err)
		}
		if got, _ := tmpl.Execute(nil, line); !bytes.Equal(got, want.Bytes()) {
			t.Errorf("%q gives %q; want %q", text, got, want.Bytes())
		}
	})
}
