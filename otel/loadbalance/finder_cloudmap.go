package loadbalance

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
)

// A CloudMapFinder finds members by the instances of a service in AWS Cloud Map. It needs only one
// operation, so it does not use the SDK's module for that service.
type CloudMapFinder struct {
	Namespace, Service string
	Health             string // HEALTHY, UNHEALTHY, ALL or HEALTHY_OR_ELSE_ALL
	Port               int    // 0: the port of the instance
	Owner              string // account that owns a shared namespace
	Every, Timeout     time.Duration
	Endpoint           string // "": the regional endpoint of AWS
}

// Run polls the instances.
func (c CloudMapFinder) Run(ctx context.Context, publish func([]string, error)) {
	pollMembers(ctx, c.Every, c.Timeout, publish, c.discoverAddresses)
}

// A cloudMapResponse is the response of DiscoverInstances.
type cloudMapResponse struct {
	Instances []struct{ Attributes map[string]string }
}

func (c CloudMapFinder) discoverAddresses(ctx context.Context) ([]string, error) {
	settings, err := awsconfig.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("read AWS settings: %w", err)
	}

	body, err := c.sendRequest(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("query AWS Cloud Map: %w", err)
	}
	var a cloudMapResponse
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, fmt.Errorf("read the response of AWS Cloud Map: %w", err)
	}

	var all []string
	for _, instance := range a.Instances {
		attributes := instance.Attributes
		port := attributes["AWS_INSTANCE_PORT"]
		if c.Port != 0 {
			port = strconv.Itoa(c.Port)
		}

		host := cmp.Or(attributes["AWS_INSTANCE_IPV4"], attributes["AWS_INSTANCE_IPV6"], attributes["AWS_INSTANCE_CNAME"])
		if host != "" {
			all = append(all, net.JoinHostPort(host, cmp.Or(port, DefaultPort)))
		}
	}
	return all, nil
}

// maxCloudMapBytes limits a response, which has at most a thousand instances.
const maxCloudMapBytes = 8 << 20

// sendRequest signs and sends a DiscoverInstances request, and returns the response body.
func (c CloudMapFinder) sendRequest(ctx context.Context, settings aws.Config) ([]byte, error) {
	request := map[string]any{
		"NamespaceName": c.Namespace,
		"ServiceName":   c.Service,
		"HealthStatus":  c.Health,
		"MaxResults":    1000,
	}
	if c.Owner != "" {
		request["OwnerAccount"] = c.Owner
	}
	text, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}

	url := cmp.Or(c.Endpoint, "https://data-servicediscovery."+settings.Region+".amazonaws.com/")
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.1")
	req.Header.Set("X-Amz-Target", "Route53AutoNaming_v20170314.DiscoverInstances")

	key, err := settings.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	payloadHash := hex.EncodeToString(sum[:])
	err = signer.NewSigner().SignHTTP(ctx, key, req, payloadHash, "servicediscovery", settings.Region, time.Now())
	if err != nil {
		return nil, err
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxCloudMapBytes))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", resp.Status, body)
	}
	return body, err
}
