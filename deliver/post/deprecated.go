package post

import (
	"encoding/base64"
	"strings"

	"github.com/prometheus/common/config"
)

// Authorization returns the value of the Authorization header for h. constant is false if a Client
// cannot implement h, because the value is not known in advance or h needs more than a header.
//
// Deprecated: divvy reads credentials for each request.
func Authorization(h config.HTTPClientConfig) (value string, constant bool) {
	usesProxy := h.ProxyURL.URL != nil || h.ProxyFromEnvironment
	needsMoreThanHeader := h.OAuth2 != nil || h.HTTPHeaders != nil || usesProxy
	if needsMoreThanHeader || h.BearerTokenFile != "" {
		return "", false
	}

	switch {
	case h.BasicAuth != nil:
		b := h.BasicAuth
		plain := string(b.Username) + ":" + string(b.Password)
		hasConstantUser := b.UsernameFile == "" && b.UsernameRef == ""
		hasConstantPassword := b.PasswordFile == "" && b.PasswordRef == ""
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(plain)), hasConstantUser && hasConstantPassword
	case h.Authorization != nil:
		a := h.Authorization
		return authScheme(a) + " " + string(a.Credentials), a.CredentialsFile == "" && a.CredentialsRef == ""
	case h.BearerToken != "":
		return "Bearer " + string(h.BearerToken), true
	}
	return "", true
}

// authScheme returns the first word of the header.
func authScheme(a *config.Authorization) string {
	if a.Type == "" {
		return "Bearer"
	}
	return strings.TrimSpace(a.Type)
}
