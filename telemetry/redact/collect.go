package redact

import (
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// findings are the strings of one component's arguments.
type findings struct {
	secrets []string
	files   []string // paths of files that hold a credential
	words   []string // plain words in names and in non-secret values
}

var (
	plainWord = regexp.MustCompile(`^[a-z]{5,20}$`)
	nonLetter = regexp.MustCompile(`[^a-z]+`)

	// harmlessHeader matches the names of headers that are known to carry no credentials.
	harmlessHeader = regexp.MustCompile(`(?i)^(accept.*|content-.*|cache-control|connection|host|origin|` +
		`referer|user-agent|x-forwarded-.*|` +
		`.*(orgid|org-id|tenant|tenant-id|accountid|projectid|dataset|cluster|version))$`)

	// credentialPath matches the names of arguments that hold the path of a credential.
	credentialPath = regexp.MustCompile(`(?:password|password_map|credentials|token|secret|secret_key)_file(?:_path)?$`)

	// assignment matches a credential in a connection string, in YAML or in JSON.
	assignment = regexp.MustCompile(`(?i)(?:passw\w*|pwd|secret|token|credentials|community|authorization|` +
		`[-_]key|apikey)["']?[ \t]*[=:][ \t]*` +
		`(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|((?:(?:bearer|basic) )?[^\s;,&}]+))`)

	// keywordPassword matches a password of PostgreSQL's keyword form, which only a space ends.
	keywordPassword = regexp.MustCompile(`(?:^|\s)(?:ssl)?password=([^\s'"]\S*)`)

	// groupReference matches a reference in the replacement of a rule, or an escaped dollar sign.
	groupReference = regexp.MustCompile(`\$(?:\$|\w+|\{\w+\})`)

	scheme   = regexp.MustCompile(`(?i)^(?:bearer|basic|token|apikey|api-key|splunk) +(\S+)$`)
	userinfo = regexp.MustCompile(`^(?:[\w+]+://)?[^\s:/@]*:([^\s/]\S*)@`)
	portPath = regexp.MustCompile(`^\d{1,5}/`) // such a password is the port and path of a URL
)

// HasCredentials reports whether headers may carry credentials. Unknown headers may.
func HasCredentials(headers map[string]string) bool {
	var f findings
	for name, value := range headers {
		if !harmlessHeader.MatchString(name) {
			return true
		}
		f.addURL(value)
	}
	return len(f.secrets) > 0
}

// collectFindings returns the sorted findings in arguments, which have alloy tags.
func collectFindings(id string, arguments any) (f findings) {
	f.addWords(id)
	f.visitValue(reflect.ValueOf(arguments), "")

	slices.Sort(f.secrets)
	slices.Sort(f.words)
	return findings{secrets: slices.Compact(f.secrets), files: f.files, words: slices.Compact(f.words)}
}

func (f *findings) addWords(name string) {
	for _, word := range nonLetter.Split(name, -1) {
		if len(word) >= minLength {
			f.words = append(f.words, word)
		}
	}
}

// visitValue examines the value of the argument with the given name. It does not enter fields without a
// tag, so it never reads the running components that capsules point to.
func (f *findings) visitValue(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		f.visitValue(v.Elem(), name)
	case reflect.String:
		if v.Type() == reflect.TypeFor[alloytypes.Secret]() {
			f.addSecret(v.String())
		} else if credentialPath.MatchString(name) && v.Len() > 0 {
			f.files = append(f.files, v.String())
		} else {
			f.addPlain(v.String())
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && !isOpaque(v.Type().Elem()); i++ {
			f.visitValue(v.Index(i), name)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			f.visitEntry(name, key.String(), value)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[alloytypes.OptionalSecret]() {
			f.addSecret(v.FieldByName("Value").String())
			return
		}
		f.visitBlock(v)
	}
}

// visitBlock examines the arguments in a struct. The replacement of a rule is secret if its
// target_label is, which precedes it.
func (f *findings) visitBlock(v reflect.Value) {
	setsSecret := false
	for field, value := range v.Fields() {
		tag, tagged := field.Tag.Lookup("alloy")
		if !tagged {
			continue
		}

		name, _, _ := strings.Cut(tag, ",")
		f.addWords(name)
		if name == "target_label" {
			setsSecret = status.IsSecretLabel(value.String())
		}

		if name == "replacement" && setsSecret {
			f.addReplacement(value.String())
		} else {
			f.visitValue(value, name)
		}
	}
}

// addReplacement adds the replacement of a rule as it is written, and the text between its references to groups.
func (f *findings) addReplacement(text string) {
	for _, part := range groupReference.Split(text, -1) {
		f.addSecret(part)
		if len(part) >= minLength {
			f.addLiteral(text)
			f.addLiteral(strings.ReplaceAll(text, "$$", "$"))
		}
	}
}

// isOpaque reports whether t is a struct without arguments, such as a target.
func isOpaque(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[alloytypes.OptionalSecret]() {
		return false
	}

	for field := range t.Fields() {
		if field.Tag.Get("alloy") != "" {
			return false
		}
	}
	return true
}

// visitEntry examines one entry of a map. Headers and parameters are secret by their names.
func (f *findings) visitEntry(name, key string, value reflect.Value) {
	isHeader := strings.Contains(name, "header")
	isSecretHeader := isHeader && !harmlessHeader.MatchString(key)
	isSecretParameter := strings.Contains(name, "param") && status.SecretName(key)

	switch {
	case isSecretHeader, isSecretParameter:
		f.addAll(value)
	case isHeader:
		f.addURL(value.String()) // as in Referer
	default:
		f.visitValue(value, name)
	}
}

// addAll adds a string, or each of a list, as a secret.
func (f *findings) addAll(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		f.addSecret(v.String())
	case reflect.Interface:
		f.addAll(v.Elem())
	case reflect.Slice:
		for _, item := range v.Seq2() {
			f.addAll(item)
		}
	default:
		f.visitValue(v, "")
	}
}

// addPlain examines a string that is not itself a secret.
func (f *findings) addPlain(text string) {
	if plainWord.MatchString(text) {
		f.words = append(f.words, text)
	} else if strings.ContainsAny(text, "@?") {
		f.addURL(text)
	}
}

// addSecret adds a secret, and the credentials inside it.
func (f *findings) addSecret(text string) {
	f.addLiteral(text)
	f.addURL(text)

	for _, m := range assignment.FindAllStringSubmatch(text, -1) {
		f.addLiteral(m[1] + m[2] + m[3])
	}
	for _, m := range keywordPassword.FindAllStringSubmatch(text, -1) {
		f.addLiteral(m[1])
	}
}

// addURL adds the credentials of a URL, or of an address like user:password@host.
func (f *findings) addURL(text string) {
	// url.Parse rejects many passwords.
	if m := userinfo.FindStringSubmatch(text); m != nil && !portPath.MatchString(m[1]) {
		f.addLiteral(m[1])
	}

	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return
	}
	if password, has := u.User.Password(); has {
		f.addLiteral(password)
	} else if strings.HasPrefix(u.Scheme, "http") {
		f.addLiteral(u.User.Username()) // a token
	}

	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		if name, raw, _ := strings.Cut(parameter, "="); status.SecretName("__param_" + name) {
			value, _ := url.QueryUnescape(raw) // "" if it is invalid
			f.addLiteral(value)
			f.addLiteral(raw) // the URL may be escaped again, as a parameter or a path
		}
	}
}

func (f *findings) addLiteral(secret string) {
	secret = strings.TrimSpace(secret)
	if len(secret) >= minLength {
		f.secrets = append(f.secrets, secret)
	}
	if m := scheme.FindStringSubmatch(secret); m != nil {
		f.addLiteral(m[1])
	}
}
