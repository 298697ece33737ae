package remote

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// proveAWSPrincipal returns a signed GetCallerIdentity request, which Vault forwards to STS.
// A serverID that is not empty becomes a signed header.
func proveAWSPrincipal(ctx context.Context, region, serverID string) (map[string]string, error) {
	const body = "Action=GetCallerIdentity&Version=2011-06-15"
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(region))
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}
	credentials, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("get AWS credentials: %w", err)
	}

	// Vault uses the global endpoint by default, whose region is us-east-1.
	endpoint, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region:            &region,
		UseGlobalEndpoint: aws.Bool(region == "us-east-1"),
	})
	if err != nil {
		return nil, fmt.Errorf("find STS in region %q: %w", region, err)
	}
	endpoint.URI.Path = "/"

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint.URI.String(), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	req.Header.Set("Content-Length", fmt.Sprint(len(body)))
	if serverID != "" {
		req.Header.Set("X-Vault-AWS-IAM-Server-ID", serverID)
	}

	if err := v4.NewSigner().SignHTTP(ctx, credentials, req, fmt.Sprintf("%x", sha256.Sum256([]byte(body))), "sts", region, time.Now()); err != nil {
		return nil, fmt.Errorf("sign the request for STS: %w", err)
	}

	headers, _ := json.Marshal(req.Header) // strings are always encodable
	return map[string]string{
		"iam_http_request_method": req.Method,
		"iam_request_url":         encodeBase64(req.URL.String()),
		"iam_request_headers":     encodeBase64(string(headers)),
		"iam_request_body":        encodeBase64(body),
	}, nil
}

// instanceNonce is shared by the whole process, because Vault accepts further logins of an
// instance only with the nonce of the first login.
var instanceNonce = sync.OnceValue(rand.Text)

// proveEC2Instance returns the signed identity document of the instance. The signature type
// is pkcs7 or identity.
func proveEC2Instance(ctx context.Context, signatureType string) (map[string]string, error) {
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}

	client := imds.NewFromConfig(cfg)
	fields := map[string]string{"nonce": instanceNonce()}
	if signatureType == "pkcs7" {
		signed, err := getInstanceIdentity(ctx, client, "pkcs7")
		fields["pkcs7"] = strings.TrimSpace(signed)
		return fields, err
	}

	document, err := getInstanceIdentity(ctx, client, "document")
	if err != nil {
		return nil, err
	}
	fields["identity"] = encodeBase64(document)
	fields["signature"], err = getInstanceIdentity(ctx, client, "signature")
	return fields, err
}

func getInstanceIdentity(ctx context.Context, client *imds.Client, name string) (string, error) {
	resp, err := client.GetDynamicData(ctx, &imds.GetDynamicDataInput{Path: "instance-identity/" + name})
	if err != nil {
		return "", fmt.Errorf("get instance-identity/%s: %w", name, err)
	}
	defer resp.Content.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Content, maxResponseBytes))
	return string(text), err
}

func encodeBase64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
