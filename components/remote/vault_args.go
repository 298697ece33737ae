package remote

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/components/adapter"
)

// vaultArguments are the arguments of remote.vault. Exactly one auth block is given.
type vaultArguments struct {
	Server    string        `alloy:"server,attr" check:"url or socket"`
	Namespace string        `alloy:"namespace,attr,optional"` // of Vault Enterprise
	Path      string        `alloy:"path,attr"`               // MOUNT/SECRET; with Key, MOUNT
	Key       string        `alloy:"key,attr,optional"`       // SECRET, if the name of the mount has slashes
	Reread    time.Duration `alloy:"reread_frequency,attr,optional"`
	Client    vaultOptions  `alloy:"client_options,block,optional"`

	Token      *vaultStaticToken `alloy:"auth.token,block,optional"`
	AppRole    *vaultAppRole     `alloy:"auth.approle,block,optional"`
	AWS        *vaultAWS         `alloy:"auth.aws,block,optional"`
	Azure      *vaultAzure       `alloy:"auth.azure,block,optional"`
	GCP        *vaultGCP         `alloy:"auth.gcp,block,optional"`
	Kubernetes *vaultKubernetes  `alloy:"auth.kubernetes,block,optional"`
	LDAP       *vaultLDAP        `alloy:"auth.ldap,block,optional"`
	UserPass   *vaultUserPass    `alloy:"auth.userpass,block,optional"`
	Custom     *vaultCustom      `alloy:"auth.custom,block,optional"`
}

type vaultOptions struct {
	MinWait time.Duration `alloy:"min_retry_wait,attr,optional"`
	MaxWait time.Duration `alloy:"max_retry_wait,attr,optional"`
	Retries int           `alloy:"max_retries,attr,optional"` // after 5xx responses and network errors
	Timeout time.Duration `alloy:"timeout,attr,optional"`     // of one request
}

type vaultStaticToken struct {
	Token alloytypes.Secret `alloy:"token,attr"`
}

type vaultAppRole struct {
	Role    string            `alloy:"role_id,attr"`
	Secret  alloytypes.Secret `alloy:"secret,attr"`
	Wrapped bool              `alloy:"wrapping_token,attr,optional"` // Secret is a token that unwraps to the secret
	Mount   string            `alloy:"mount_path,attr,optional"`
}

type vaultKubernetes struct {
	Role  string `alloy:"role,attr"`
	File  string `alloy:"service_account_file,attr,optional"` // empty: the pod's token file
	Mount string `alloy:"mount_path,attr,optional"`
}

type vaultLDAP struct {
	Username string            `alloy:"username,attr"`
	Password alloytypes.Secret `alloy:"password,attr"`
	Mount    string            `alloy:"mount_path,attr,optional"`
}

type vaultUserPass struct {
	Username string            `alloy:"username,attr"`
	Password alloytypes.Secret `alloy:"password,attr"`
	Mount    string            `alloy:"mount_path,attr,optional"`
}

type vaultCustom struct {
	Path      string                       `alloy:"path,attr"`
	Data      map[string]alloytypes.Secret `alloy:"data,attr"`
	Namespace string                       `alloy:"namespace,attr,optional"` // for the login alone
}

type vaultAWS struct {
	Type      string `alloy:"type,attr"`
	Region    string `alloy:"region,attr,optional"`
	Role      string `alloy:"role,attr,optional"`
	Header    string `alloy:"iam_server_id_header,attr,optional"`
	Signature string `alloy:"ec2_signature_type,attr,optional"`
	Mount     string `alloy:"mount_path,attr,optional"`
}

type vaultAzure struct {
	Role     string `alloy:"role,attr"`
	Resource string `alloy:"resource_url,attr,optional"`
	Mount    string `alloy:"mount_path,attr,optional"`
}

type vaultGCP struct {
	Role    string `alloy:"role,attr"`
	Type    string `alloy:"type,attr"`
	Account string `alloy:"iam_service_account,attr,optional"`
	Mount   string `alloy:"mount_path,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *vaultArguments) SetToDefault() { a.Client.SetToDefault() }

// SetToDefault sets the documented defaults.
func (o *vaultOptions) SetToDefault() {
	*o = vaultOptions{MinWait: time.Second, MaxWait: 1500 * time.Millisecond, Retries: 2, Timeout: time.Minute}
}

// SetToDefault sets the documented defaults.
func (a *vaultAppRole) SetToDefault() { a.Mount = "approle" }

// SetToDefault sets the documented defaults.
func (k *vaultKubernetes) SetToDefault() { k.Mount = "kubernetes" }

// SetToDefault sets the documented defaults.
func (a *vaultLDAP) SetToDefault() { a.Mount = "ldap" }

// SetToDefault sets the documented defaults.
func (p *vaultUserPass) SetToDefault() { p.Mount = "userpass" }

// SetToDefault sets the documented defaults.
func (a *vaultAWS) SetToDefault() {
	a.Region = "us-east-1"
	a.Signature = "pkcs7"
	a.Mount = "aws"
}

// SetToDefault sets the documented defaults.
func (a *vaultAzure) SetToDefault() { a.Mount = "azure" }

// SetToDefault sets the documented defaults.
func (p *vaultGCP) SetToDefault() { p.Mount = "gcp" }

// Validate returns all argument errors, joined.
func (a *vaultArguments) Validate() error {
	var errs []error
	if mount, secret := a.secretPath(); mount == "" || secret == "" {
		errs = append(errs, fmt.Errorf("path %q must be MOUNT/SECRET, or key must name the secret", a.Path))
	}
	if a.Reread < 0 {
		errs = append(errs, errors.New("reread_frequency must not be negative"))
	}

	given := 0
	for _, isSet := range []bool{
		a.Token != nil, a.AppRole != nil, a.AWS != nil, a.Azure != nil, a.GCP != nil,
		a.Kubernetes != nil, a.LDAP != nil, a.UserPass != nil, a.Custom != nil,
	} {
		if isSet {
			given++
		}
	}
	if given != 1 {
		errs = append(errs, fmt.Errorf("exactly one auth block is needed, for instance auth.token; there are %d", given))
	}
	return errors.Join(errs...)
}

// Validate returns all argument errors, joined.
func (o *vaultOptions) Validate() error {
	errs := []error{adapter.CheckPositive("timeout", o.Timeout)}
	if o.MinWait < 0 || o.MaxWait < o.MinWait {
		errs = append(errs, errors.New("max_retry_wait must be at least min_retry_wait"))
	}
	if o.Retries < 0 {
		errs = append(errs, errors.New("max_retries must not be negative"))
	}
	return errors.Join(errs...)
}

// secretPath returns the mount and the name of the secret.
func (a *vaultArguments) secretPath() (mount, secret string) {
	if a.Key != "" {
		return strings.Trim(a.Path, "/"), strings.Trim(a.Key, "/")
	}
	mount, secret, _ = strings.Cut(strings.Trim(a.Path, "/"), "/")
	return mount, secret
}

// hasStaticToken reports whether logging in always gives the same token.
func (a *vaultArguments) hasStaticToken() bool { return a.Token != nil }
