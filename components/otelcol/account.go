package otelcol

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver/account"
)

// Every setting of an exporter or an authenticator counts for its account, unless a pattern here says
// otherwise. The patterns match upstream keys.
var (
	// tuningKey matches the settings of any component that do not change whose data the receiver gets.
	tuningKey = regexp.MustCompile(`^(sending_queue|remote_write_queue|retry_on_failure|batch|compression(_params)?|` +
		`\w*timeout|\w+_buffer(_size)?|max_\w*conns\w*|keepalive|disable_keep_alives|force_attempt_http2|cookies|` +
		`proxy_url|balancer_name|wait_for_ready|authenticator|additional_auth|htpasswd|session_name|` +
		`client_certificate_key_id)$`)

	// ownTuningKey matches further ones at the top of divvy's exporters. In others they may have another meaning.
	ownTuningKey = regexp.MustCompile(`^(encoding|format|protocol|protocol_version|network|enable_octet_counting|` +
		`client_id|metadata|producer|\w*partition\w+|allow_auto_topic_creation|resolve_canonical_\w+)$`)

	urlKey      = regexp.MustCompile(`^(\w+_)?endpoint$|^url$`)
	hostKey     = regexp.MustCompile(`^(brokers|port)$`)
	tokenKey    = regexp.MustCompile(`^(\w*tokens?|\w*token_file|api_?key|filename|scheme|scopes)$`)
	passwordKey = regexp.MustCompile(`^(password|client_secret|client_certificate_key|keytab)(_file)?$`)
)

// describeAccount returns the account of an exporter with its authenticators.
func (i instanceSpec) describeAccount() (a account.Account) {
	m := values{}
	for key, value := range i.values {
		if i.addedKind != "" || !ownTuningKey.MatchString(key) {
			m[key] = value
		}
	}

	for _, e := range i.extensions {
		a = append(a, e.Account...)
	}
	return append(a, describeSection("", m, account.Tenant)...)
}

// describeSection returns the settings in m, whose names begin with prefix. Unknown ones get the given class.
func describeSection(prefix string, m values, class account.Class) (a account.Account) {
	isSet := func(key string) bool { return m[key] != nil && m[key] != "" }
	hasUser := slices.ContainsFunc([]string{"username", "username_file", "client_id", "client_id_file"}, isSet)

	for key, value := range m {
		name := prefix + key
		section, isSection := value.(values)
		switch {
		case tuningKey.MatchString(key), passwordKey.MatchString(key) && hasUser:
		case key == "headers":
			a = append(a, describeHeaders(name, value)...)
		case key == "tls":
			a = append(a, describeTLS(name, section)...)
		case isSection && key == "auth":
			a = append(a, describeSection(name+" > ", section, account.User)...)
		case isSection:
			a = append(a, describeSection(name+" > ", section, class)...)
		case urlKey.MatchString(key):
			a = append(a, account.DescribeURL(name, formatSetting(value))...)
		case hostKey.MatchString(key):
			a = append(a, describeValue(name, value, account.Host))
		case tokenKey.MatchString(key), passwordKey.MatchString(key):
			a = append(a, describeValue(name, value, account.Token))
		default:
			a = append(a, describeValue(name, value, class))
		}
	}
	return a
}

// describeValue returns one setting, or the file that it names.
func describeValue(name string, value any, class account.Class) account.Setting {
	if strings.HasSuffix(name, "_file") || strings.HasSuffix(name, " > filename") {
		return account.Setting{Name: name, Class: class, File: formatSetting(value)}
	}
	return account.Setting{Name: name, Class: class, Value: formatSetting(value)}
}

// describeHeaders returns the headers of an exporter, which are a map, or the blocks of otelcol.auth.headers.
func describeHeaders(name string, value any) (a account.Account) {
	if headers, ok := value.(values); ok {
		for key, value := range headers {
			a = append(a, account.DescribeHeader(key, formatSetting(value)))
		}
		return a
	}

	blocks, ok := value.([]any)
	if !ok {
		return account.Account{describeValue(name, value, account.Tenant)}
	}

	for _, block := range blocks {
		m, _ := block.(values)
		for argument, value := range m {
			s := account.DescribeHeader(formatSetting(m["key"]), "")
			switch argument {
			case "key":
			case "value":
				s.Value = formatSetting(value)
			case "value_file":
				s.File = formatSetting(value)
			default:
				s.Name = argument + " of " + s.Name
				s.Value = formatSetting(value)
			}
			a = append(a, s)
		}
	}
	return a
}

// describeTLS returns the parts of a tls block that the server sees.
func describeTLS(name string, m values) account.Account {
	certificate := account.Setting{
		Name:          "the certificate of " + name,
		Class:         account.User,
		Value:         formatSetting(m["cert_pem"]),
		File:          formatSetting(m["cert_file"]),
		IsCertificate: true,
	}
	return account.Account{certificate, describeValue(name+" > server_name", m["server_name_override"], account.Host)}
}

func formatSetting(value any) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}
