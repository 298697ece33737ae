package filewatch

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"os"
	"reflect"

	"github.com/divvy-collector/divvy/base/charset"
)

// A role determines how the content of a file is checked.
type role int

const (
	secretOrCA  role = iota
	certificate      // its privateKey is the next file
	privateKey
	userList // may be empty, to reject all users
)

// roles has the arguments that name credentials which some component reads only once.
var roles = map[string]role{
	"api_token_file":              secretOrCA,
	"ca":                          secretOrCA,
	"ca_file":                     secretOrCA,
	"cert_file":                   certificate,
	"client_cert":                 certificate,
	"client_certificate_key_file": secretOrCA,
	"client_private_key":          privateKey,
	"file":                        userList,
	"filename":                    secretOrCA,
	"github_app_key_path":         secretOrCA,
	"key_file":                    privateKey,
	"kubeconfig_file":             secretOrCA,
	"password_file":               secretOrCA,
	"redis_password_file":         secretOrCA,
	"redis_password_map_file":     secretOrCA,
	"username_file":               secretOrCA,
	"value_file":                  secretOrCA,
}

// A CredentialLister is a struct of arguments that names credentials in another way, such as in a URL.
type CredentialLister interface{ ListCredentialFiles() []string }

// Credentials are the files with the certificates, keys, tokens and passwords of a component.
type Credentials []credentialFile

type credentialFile struct {
	path string
	role role
}

// FindCredentials returns the credentials in arguments, a struct with alloy tags.
func FindCredentials(arguments any) (found Credentials) {
	visitBlock(reflect.ValueOf(arguments), func(name string, _ reflect.StructTag, value reflect.Value) {
		if r, ok := roles[name]; ok {
			visitStrings(value, func(path string) { found = append(found, credentialFile{path, r}) })
		}
	})

	if lister, ok := arguments.(CredentialLister); ok {
		for _, path := range lister.ListCredentialFiles() {
			found = append(found, credentialFile{path, secretOrCA})
		}
	}
	return found
}

// Stat returns the version of the files.
func (c Credentials) Stat() (version Version) {
	for _, f := range c {
		version += StatFile(f.path)
	}
	return version
}

// hashContent returns a hash of the files, or an error if they look partly replaced.
func (c Credentials) hashContent() (string, error) {
	hash := sha256.New()
	var previous []byte
	for i, f := range c {
		content, err := f.read()
		if err != nil {
			return "", err
		}

		isPair := i > 0 && c[i-1].role == certificate && f.role == privateKey
		if isPair {
			if _, err := tls.X509KeyPair(previous, content); err != nil {
				return "", fmt.Errorf("%s and %s: %w", c[i-1].path, f.path, err)
			}
		}

		fmt.Fprintf(hash, "%d %s", len(content), content)
		previous = content
	}
	return string(hash.Sum(nil)), nil
}

func (f credentialFile) isEmptyUserList() bool {
	info, err := os.Stat(f.path)
	return f.role == userList && err == nil && info.Size() == 0
}

func (f credentialFile) read() ([]byte, error) {
	if StatFile(f.path) == "" { // reading a pipe would take its content from the component
		return nil, fmt.Errorf("%s is missing or not a regular file", f.path)
	}

	content, err := charset.ReadStream(f.path)
	switch {
	case err != nil:
		return nil, err
	case len(bytes.TrimSpace(content)) == 0 && f.role != userList:
		return nil, fmt.Errorf("%s is empty", f.path)
	case bytes.Count(content, []byte("-----BEGIN ")) != bytes.Count(content, []byte("-----END ")):
		return nil, fmt.Errorf("%s has an incomplete PEM block", f.path)
	}
	return content, nil
}
