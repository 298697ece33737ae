package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Validate reports unknown types.
func (a *vaultAWS) Validate() error {
	var errs []error
	if a.Type != "iam" && a.Type != "ec2" {
		errs = append(errs, fmt.Errorf("type %q is unknown: use iam or ec2", a.Type))
	}
	if a.Signature != "pkcs7" && a.Signature != "identity" {
		errs = append(errs, fmt.Errorf("ec2_signature_type %q is unknown: use pkcs7 or identity", a.Signature))
	}
	return errors.Join(errs...)
}

// Validate reports an unknown type and a missing service account.
func (p *vaultGCP) Validate() error {
	switch {
	case p.Type != "gce" && p.Type != "iam":
		return fmt.Errorf("type %q is unknown: use gce or iam", p.Type)
	case p.Type == "iam" && p.Account == "":
		return errors.New("the type iam needs iam_service_account")
	}
	return nil
}

// newCloudLogin returns the login request of auth.aws, auth.azure or auth.gcp.
func (c *vaultClient) newCloudLogin(ctx context.Context, a vaultArguments) (vaultRequest, error) {
	ctx, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()

	var mount, role string
	var fields map[string]string
	var err error
	switch {
	case a.AWS != nil:
		mount = cmp.Or(a.AWS.Mount, "aws")
		role = a.AWS.Role
		if a.AWS.Type == "ec2" {
			fields, err = proveEC2Instance(ctx, a.AWS.Signature)
		} else {
			fields, err = proveAWSPrincipal(ctx, cmp.Or(a.AWS.Region, "us-east-1"), a.AWS.Header)
		}
	case a.Azure != nil:
		mount = cmp.Or(a.Azure.Mount, "azure")
		role = a.Azure.Role
		fields, err = c.cloud.ProveAzureIdentity(ctx, cmp.Or(a.Azure.Resource, "https://management.azure.com/"))
	default:
		mount = cmp.Or(a.GCP.Mount, "gcp")
		role = a.GCP.Role
		if a.GCP.Type == "gce" {
			fields, err = c.cloud.ProveGCEInstance(ctx, c.server, role)
		} else {
			fields, err = c.cloud.ProveGCPServiceAccount(ctx, a.GCP.Account, role)
		}
	}
	if err != nil {
		return vaultRequest{}, err
	}

	if role != "" { // Vault can infer the role of an AWS login
		fields["role"] = role
	}
	return vaultRequest{path: "auth/" + mount + "/login", body: fields}, nil
}
