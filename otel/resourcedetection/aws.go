package resourcedetection

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"go.uber.org/zap"
)

// newIMDSClient returns a client of the EC2 instance metadata service (IMDS).
func (p *detection) newIMDSClient() *imds.Client {
	return imds.New(imds.Options{
		Endpoint: cmp.Or(p.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), p.Metadata),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts = p.cfg.EC2.Attempts
			o.MaxBackoff = p.cfg.EC2.MaxBackoff
		}),
	})
}

// readIMDS returns one value of the instance metadata.
func readIMDS(ctx context.Context, c *imds.Client, path string) (string, error) {
	page, err := c.GetMetadata(ctx, &imds.GetMetadataInput{Path: path})
	if err != nil {
		return "", err
	}
	defer page.Content.Close()

	text, err := io.ReadAll(page.Content)
	return string(text), err
}

func (p *detection) detectEC2(ctx context.Context) (attributeMap, error) {
	c := p.newIMDSClient()
	id, err := c.GetInstanceIdentityDocument(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errOtherPlatform, err)
	}

	f := attributeMap{
		"cloud.provider":          "aws",
		"cloud.platform":          "aws_ec2",
		"cloud.region":            id.Region,
		"cloud.availability_zone": id.AvailabilityZone,
		"cloud.account.id":        id.AccountID,
		"host.id":                 id.InstanceID,
		"host.image.id":           id.ImageID,
		"host.type":               id.InstanceType,
	}
	f["host.name"], err = readIMDS(ctx, c, "hostname")
	if err != nil || len(p.cfg.EC2.Tags) == 0 {
		return f, err
	}

	for name, value := range p.readTags(ctx, c, instance{id: id.InstanceID, region: id.Region}) {
		f["ec2.tag."+name] = value
	}
	return f, nil
}

// detectEKS recognises an EKS cluster by its version, such as v1.33.1-eks-7308294.
func (p *detection) detectEKS(ctx context.Context) (attributeMap, error) {
	if !p.inKubernetes() {
		return nil, errOtherPlatform
	}

	var version struct{ GitVersion string }
	if err := p.queryAPIServer(ctx, Kubernetes{Auth: "serviceAccount"}, "/version", &version); err != nil {
		return nil, err
	}
	if !strings.Contains(version.GitVersion, "-eks-") {
		return nil, errOtherPlatform
	}

	f := attributeMap{"cloud.provider": "aws", "cloud.platform": "aws_eks"}
	if err := p.describeEKSNode(ctx, f); err != nil {
		p.log.Warn("cannot read the cluster name or the account of the EKS node", zap.Error(err))
	}
	return f, nil
}

// detectECS describes the task, and the logs of its other containers.
func (p *detection) detectECS(ctx context.Context) (attributeMap, error) {
	base := cmp.Or(p.Getenv("ECS_CONTAINER_METADATA_URI_V4"), p.Getenv("ECS_CONTAINER_METADATA_URI"))
	if base == "" {
		return nil, errOtherPlatform
	}

	type container struct {
		DockerID, Type, KnownStatus, LogDriver string
		LogOptions                             map[string]string
	}
	var self container
	var task struct {
		Cluster, TaskARN, Family, Revision, AvailabilityZone, LaunchType string
		Containers                                                       []container
	}
	selfErr := getJSON(ctx, newDirectClient(), base, &self)
	taskErr := getJSON(ctx, newDirectClient(), base+"/task", &task)
	if err := cmp.Or(selfErr, taskErr); err != nil {
		return nil, err
	}

	id, err := arn.Parse(task.TaskARN)
	if !arn.IsARN(task.Cluster) {
		task.Cluster = fmt.Sprintf("arn:%s:ecs:%s:%s:cluster/%s", id.Partition, id.Region, id.AccountID, task.Cluster)
	}
	f := attributeMap{
		"cloud.provider":          "aws",
		"cloud.platform":          "aws_ecs",
		"cloud.region":            id.Region,
		"cloud.availability_zone": task.AvailabilityZone,
		"cloud.account.id":        id.AccountID,
		"aws.ecs.cluster.arn":     task.Cluster,
		"aws.ecs.launchtype":      strings.ToLower(task.LaunchType),
		"aws.ecs.task.arn":        task.TaskARN,
		"aws.ecs.task.id":         path.Base(id.Resource),
		"aws.ecs.task.family":     task.Family,
		"aws.ecs.task.revision":   task.Revision,
	}

	for _, c := range task.Containers {
		isRunning := c.Type == "NORMAL" && c.KnownStatus == "RUNNING"
		if c.DockerID == self.DockerID || !isRunning || c.LogDriver != "awslogs" {
			continue
		}

		o := c.LogOptions
		group := fmt.Sprintf("arn:%s:logs:%s:%s:log-group:%s",
			id.Partition, o["awslogs-region"], id.AccountID, o["awslogs-group"])
		f.appendValue("aws.log.group.names", o["awslogs-group"])
		f.appendValue("aws.log.group.arns", group)
		f.appendValue("aws.log.stream.names", o["awslogs-stream"])
		f.appendValue("aws.log.stream.arns", group+":log-stream:"+o["awslogs-stream"])
	}
	return f, err
}

func (p *detection) detectLambda(context.Context) (attributeMap, error) {
	v := func(name string) string { return p.Getenv("AWS_LAMBDA_" + name) }
	if v("FUNCTION_NAME") == "" {
		return nil, errOtherPlatform
	}

	return attributeMap{
		"cloud.provider":       "aws",
		"cloud.platform":       "aws_lambda",
		"cloud.region":         p.Getenv("AWS_REGION"),
		"faas.name":            v("FUNCTION_NAME"),
		"faas.version":         v("FUNCTION_VERSION"),
		"faas.instance":        v("LOG_STREAM_NAME"),
		"faas.max_memory":      v("FUNCTION_MEMORY_SIZE"),
		"aws.log.group.names":  []any{v("LOG_GROUP_NAME")},
		"aws.log.stream.names": []any{v("LOG_STREAM_NAME")},
	}, nil
}
