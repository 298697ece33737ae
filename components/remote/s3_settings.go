package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// s3Settings are the AWS settings from the environment and the user's files that apply to S3.
type s3Settings struct {
	aws.Config
	endpoint        string // "": Amazon's
	fips, dualStack bool
	caFile          string
}

// loadS3Settings reads the settings with the precedence of the SDK: the environment comes before
// the files, and in each of them the endpoint for S3 comes before that for all services.
func loadS3Settings(ctx context.Context) (*s3Settings, error) {
	cfg, err := awsconfig.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, err
	}

	var env awsconfig.EnvConfig
	var file awsconfig.SharedConfig
	for _, source := range cfg.ConfigSources {
		switch source := source.(type) {
		case awsconfig.EnvConfig:
			env = source
		case awsconfig.SharedConfig:
			file = source
		}
	}

	s := &s3Settings{
		Config:    cfg,
		fips:      cmp.Or(env.UseFIPSEndpoint, file.UseFIPSEndpoint) == aws.FIPSEndpointStateEnabled,
		dualStack: cmp.Or(env.UseDualStackEndpoint, file.UseDualStackEndpoint) == aws.DualStackEndpointStateEnabled,
		caFile:    cmp.Or(env.CustomCABundle, file.CustomCABundle),
	}
	if aws.ToBool(cmp.Or(env.IgnoreConfiguredEndpoints, file.IgnoreConfiguredEndpoints)) {
		return s, nil
	}

	fromEnv, _, envErr := env.GetServiceBaseEndpoint(ctx, "S3")
	fromFile, _, fileErr := file.GetServiceBaseEndpoint(ctx, "S3")
	s.endpoint = cmp.Or(fromEnv, env.BaseEndpoint, fromFile, file.BaseEndpoint)
	return s, errors.Join(envErr, fileErr)
}

// resolveEndpoint returns the URL of the server. The argument client > endpoint overrides all
// settings.
func (s *s3Settings) resolveEndpoint(argument, region string) (string, error) {
	china := strings.HasPrefix(region, "cn-")
	switch {
	case argument != "":
		return argument, nil
	case s.endpoint != "" && (s.fips || s.dualStack):
		return "", errors.New("the AWS settings combine a custom endpoint with a FIPS or dual-stack endpoint: remove one of them")
	case s.endpoint != "":
		if err := component.CheckURL(s.endpoint); err != nil {
			return "", fmt.Errorf("the endpoint in the AWS settings: %w", err)
		}
		return s.endpoint, nil
	case region == "":
		return "", errors.New("no region: set client > region")
	case s.fips && china:
		return "", fmt.Errorf("region %s has no FIPS endpoint", region)
	}

	service := "s3"
	domain := "amazonaws.com"
	if s.fips {
		service += "-fips"
	}
	if s.dualStack {
		service += ".dualstack"
	}
	if china {
		domain += ".cn"
	}
	return "https://" + service + "." + region + "." + domain, nil
}
