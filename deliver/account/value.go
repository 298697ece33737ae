package account

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/base/charset"
)

// resolve returns s with the Value that is compared, which does not change when a credential of the same
// account is renewed.
func (s Setting) resolve() Setting {
	if s.File != "" {
		content, err := charset.ReadFile(s.File) // a pipe could block, or lose its content to this read
		if err != nil {
			s.Value = rand.Text() // it could be anyone's, so it equals no other
			return s
		}
		s.Value = strings.TrimSpace(string(content))
	}

	switch {
	case s.IsCertificate:
		s.Value = readCertificateNames(s.Value)
	case s.Class != Token:
	case readBasicUser(s.Value) != "":
		s.Class = User
		s.Value = readBasicUser(s.Value)
	default:
		s.Value = readLastingClaims(s.Value)
	}
	return s
}

// readCertificateNames returns the names in the first certificate, or text if it has none.
func readCertificateNames(text string) string {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			return fmt.Sprintf("%q %q %q %q %q", c.Issuer, c.Subject, c.DNSNames, c.EmailAddresses, c.URIs)
		}
	}
	return text
}

// readBasicUser returns the user in the value of an Authorization header, or "".
func readBasicUser(value string) string {
	scheme, encoded, _ := strings.Cut(value, " ")
	login, err := base64.StdEncoding.DecodeString(encoded)
	user, _, hasPassword := strings.Cut(string(login), ":")
	if !strings.EqualFold(scheme, "Basic") || err != nil || !hasPassword {
		return ""
	}
	return user
}

// readLastingClaims returns the claims that all JSON Web Tokens of an account share. Other tokens are
// returned unchanged.
func readLastingClaims(token string) string {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return token
	}

	var claims map[string]json.RawMessage
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims["sub"] == nil {
		return token
	}

	// Kubernetes names the pod and its node in the last one. The subject has the service account.
	for _, name := range []string{"exp", "iat", "nbf", "jti", "kubernetes.io"} {
		delete(claims, name)
	}
	return fmt.Sprintf("%q", claims)
}
