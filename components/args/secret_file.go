package args

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/divvy-collector/divvy/base/charset"
)

// validateSecretFiles reports token files whose content is not valid in a header.
func (c *HTTPClient) validateSecretFiles() error {
	errs := []error{checkTokenFile("bearer_token_file", c.BearerTokenFile)}
	if a := c.Authorization; a != nil {
		errs = append(errs, checkTokenFile("authorization > credentials_file", a.CredentialsFile))
	}
	return errors.Join(errs...)
}

// checkTokenFile reports a file with several lines. An unreadable file is not an error, because it may
// exist only on the machine that runs the configuration.
func checkTokenFile(name, path string) error {
	content, _ := charset.ReadFile(path)
	if bytes.ContainsAny(bytes.TrimSpace(content), "\r\n") {
		return fmt.Errorf("%s %s has more than one line: leave only the secret in it", name, path)
	}
	return nil
}

// CheckUndecodedTokenFile is like checkTokenFile, for a file that a library reads and sends as it is.
func CheckUndecodedTokenFile(name, path string) error {
	if _, err := charset.ReadFile(path); err != nil { // reading a pipe would take its content
		return nil
	}

	if raw, _ := charset.ReadBytes(path); !bytes.Equal(raw, charset.Text(raw)) {
		return fmt.Errorf("%s %s begins with a byte-order mark, which would be sent with the secret: "+
			"save it as UTF-8 without one", name, path)
	}
	return checkTokenFile(name, path)
}
