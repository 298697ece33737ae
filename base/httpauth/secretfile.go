package httpauth

import (
	"context"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/charset"
)

// A SecretFile is a config.SecretReader for the file at this path. Unlike config.FileSecret, it does
// not take a byte-order mark for a part of the secret.
type SecretFile string

// Fetch reads the file.
func (f SecretFile) Fetch(context.Context) (string, error) { return charset.ReadSecret(string(f)) }

// Description names the file.
func (f SecretFile) Description() string { return "file " + string(f) }

// Immutable returns false, so that a rotation applies to the next request.
func (SecretFile) Immutable() bool { return false }

// secretFiles is a config.SecretManager whose references are paths.
type secretFiles struct{}

func (secretFiles) Fetch(_ context.Context, path string) (string, error) {
	return charset.ReadSecret(path)
}

// referToSecretFiles replaces the files of passwords and tokens with references for secretFiles. It
// copies the blocks that it changes, because other configurations share them.
func referToSecretFiles(cfg *config.HTTPClientConfig) {
	if cfg.BearerTokenFile != "" { // it has no field for a reference
		cfg.Authorization = &config.Authorization{Type: "Bearer", CredentialsFile: cfg.BearerTokenFile}
		cfg.BearerTokenFile = ""
	}

	if a := cfg.Authorization; a != nil && a.CredentialsFile != "" {
		cfg.Authorization = &config.Authorization{Type: a.Type, CredentialsRef: a.CredentialsFile}
	}
	if b := cfg.BasicAuth; b != nil && b.PasswordFile != "" {
		cfg.BasicAuth = new(*b)
		cfg.BasicAuth.PasswordRef = b.PasswordFile
		cfg.BasicAuth.PasswordFile = ""
	}
	if o := cfg.OAuth2; o != nil && o.ClientSecretFile != "" {
		cfg.OAuth2 = new(*o)
		cfg.OAuth2.ClientSecretRef = o.ClientSecretFile
		cfg.OAuth2.ClientSecretFile = ""
	}
}
