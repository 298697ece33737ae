package args

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/divvy-collector/divvy/base/charset"
)

// validateSecretFiles reports secret files in which the library would read a different value than
// an editor shows.
func (c *HTTPClient) validateSecretFiles() error {
	errs := []error{CheckSecretFile("bearer_token_file", c.BearerTokenFile, true)}
	if a := c.BasicAuth; a != nil {
		errs = append(errs, CheckSecretFile("basic_auth > password_file", a.PasswordFile, false))
	}
	if a := c.Authorization; a != nil {
		errs = append(errs, CheckSecretFile("authorization > credentials_file", a.CredentialsFile, true))
	}
	if o := c.OAuth2; o != nil {
		errs = append(errs, CheckSecretFile("oauth2 > client_secret_file", o.ClientSecretFile, false))
	}
	return errors.Join(errs...)
}

// CheckSecretFile checks the file at path. An unreadable file is not an error, because it may exist
// only on the machine that runs the configuration. inHeader is true if the secret is sent without
// encoding.
func CheckSecretFile(name, path string, inHeader bool) error {
	if path == "" {
		return nil
	}

	content, err := charset.ReadFile(path)
	if err != nil {
		return nil
	}

	if err := checkSecret(content, inHeader); err != nil {
		return fmt.Errorf("%s %s %w", name, path, err)
	}
	return nil
}

// checkSecret reports a byte-order mark, UTF-16 and extra lines. It ignores surrounding white
// space, which the library trims.
func checkSecret(content []byte, inHeader bool) error {
	switch {
	case bytes.HasPrefix(content, []byte("\xef\xbb\xbf")):
		return errors.New("begins with a byte-order mark, which would be sent with the secret: save it as UTF-8 without one")
	case bytes.IndexByte(content, 0) >= 0:
		return errors.New("is encoded in UTF-16: save it as UTF-8")
	case inHeader && bytes.ContainsAny(bytes.TrimSpace(content), "\r\n"):
		return errors.New("has more than one line: leave only the secret in it")
	}
	return nil
}
