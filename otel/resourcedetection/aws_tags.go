package resourcedetection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"go.uber.org/zap"
)

// An instance identifies an EC2 instance.
type instance struct {
	id, region string
	account    string // "": unknown
}

// openEC2Client returns a client of the EC2 API. Callers must not store the client in an
// interface, such as that of a paginator: the linker would then keep all its operations.
func openEC2Client(ctx context.Context, region string) (*ec2.Client, error) {
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(region))
	if err != nil {
		return nil, fmt.Errorf("read AWS settings: %w", err)
	}
	return ec2.NewFromConfig(cfg), nil
}

// readTags returns the configured tags of the instance. They come from its metadata, or from the
// EC2 API if the metadata has none. AWS does not allow tags in the metadata of EKS nodes.
func (p *detection) readTags(ctx context.Context, c *imds.Client, node instance) map[string]string {
	tags, err := readMetadataTags(ctx, c, p.cfg.EC2.Tags)
	if err != nil && !p.cfg.EC2.FromIMDS {
		tags, err = describeTags(ctx, node)
	}
	if err != nil {
		p.log.Warn("cannot read the tags of the EC2 instance", zap.Error(err))
	}

	maps.DeleteFunc(tags, func(name, _ string) bool { return !matchesAny(p.cfg.EC2.Tags, name) })
	return tags
}

func readMetadataTags(ctx context.Context, c *imds.Client, patterns []*regexp.Regexp) (map[string]string, error) {
	names, err := readIMDS(ctx, c, "tags/instance")
	if err != nil {
		return nil, fmt.Errorf("list tags in the instance metadata: %w", err)
	}

	tags := map[string]string{}
	for name := range strings.FieldsSeq(names) {
		if !matchesAny(patterns, name) {
			continue
		}
		tags[name], err = readIMDS(ctx, c, path.Join("tags/instance", name))
		if err != nil {
			return tags, fmt.Errorf("read tag %s in the instance metadata: %w", name, err)
		}
	}
	return tags, nil
}

// describeTags returns the tags of an instance. It needs the permission ec2:DescribeTags.
func describeTags(ctx context.Context, node instance) (map[string]string, error) {
	client, err := openEC2Client(ctx, node.region)
	if err != nil {
		return nil, err
	}

	tags := map[string]string{}
	input := &ec2.DescribeTagsInput{Filters: []types.Filter{{Name: aws.String("resource-id"), Values: []string{node.id}}}}
	for {
		page, err := client.DescribeTags(ctx, input)
		if err != nil {
			return nil, err
		}
		for _, tag := range page.Tags {
			tags[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
		}

		if next := aws.ToString(page.NextToken); next == "" || next == aws.ToString(input.NextToken) {
			return tags, nil
		}
		input.NextToken = page.NextToken
	}
}

// describeInstance returns the tags and the account of an instance. It needs the permission
// ec2:DescribeInstances.
func describeInstance(ctx context.Context, node instance) (tags map[string]string, account string, err error) {
	client, err := openEC2Client(ctx, node.region)
	if err != nil {
		return nil, "", err
	}

	output, err := client.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{node.id}})
	if err != nil {
		return nil, "", err
	}
	if len(output.Reservations) == 0 || len(output.Reservations[0].Instances) == 0 {
		return nil, "", fmt.Errorf("describe instance %s: not found", node.id)
	}

	reservation := output.Reservations[0]
	tags = map[string]string{}
	for _, tag := range reservation.Instances[0].Tags {
		tags[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
	}
	return tags, aws.ToString(reservation.OwnerId), nil
}

// describeEKSNode adds the cluster name and the account to f, if they are enabled.
func (p *detection) describeEKSNode(ctx context.Context, f attributeMap) error {
	d := p.cfg.listDetectors()["eks"]
	wantName := d.isEnabled("k8s.cluster.name")
	wantAccount := d.isEnabled("cloud.account.id")
	if !wantName && !wantAccount {
		return nil
	}

	c := p.newIMDSClient()
	node, err := p.findEKSInstance(ctx, c)
	if err != nil {
		return err
	}

	name := ""
	if wantName && node.account != "" { // the metadata is reachable
		name, _ = readIMDS(ctx, c, "tags/instance/aws:eks:cluster-name") // the API is the fallback
	}

	lacksName := wantName && name == ""
	if lacksName || node.account == "" {
		var tags map[string]string
		var account string
		tags, account, err = describeInstance(ctx, node)
		name = findClusterName(tags)
		node.account = cmp.Or(node.account, account)
	}

	f["k8s.cluster.name"] = name
	f["cloud.account.id"] = node.account
	return err
}

// findEKSInstance identifies the node by its metadata or, if pods cannot reach that, by its Node.
func (p *detection) findEKSInstance(ctx context.Context, c *imds.Client) (instance, error) {
	name := p.Getenv(p.cfg.EKS.Node)
	timeout := p.cfg.Timeout
	if name != "" {
		timeout /= 3 // blocked metadata does not respond, and the APIs need the remaining time
	}

	metadataCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	id, err := c.GetInstanceIdentityDocument(metadataCtx, nil)
	if err == nil {
		return instance{id: id.InstanceID, region: id.Region, account: id.AccountID}, nil
	}

	if name == "" {
		return instance{}, fmt.Errorf("%w: let pods reach the instance metadata, or set eks > node_from_env_var", err)
	}

	var node struct{ Spec struct{ ProviderID string } }
	nodePath := "/api/v1/nodes/" + url.PathEscape(name)
	if err := p.queryAPIServer(ctx, Kubernetes{Auth: "serviceAccount"}, nodePath, &node); err != nil {
		return instance{}, err
	}
	return parseProviderID(node.Spec.ProviderID)
}

// providerID matches aws:///ZONE/INSTANCE. The name of a zone begins with that of its region.
var providerID = regexp.MustCompile(`^aws:///([a-z-]+-\d+)[^/]*/(i-\w+)$`)

func parseProviderID(text string) (instance, error) {
	m := providerID.FindStringSubmatch(text)
	if m == nil {
		return instance{}, errors.New("the node is not an EC2 instance: its provider ID is " + text)
	}
	return instance{region: m[1], id: m[2]}, nil
}

// findClusterName returns the name of the EKS cluster in the tags of a node, or "".
func findClusterName(tags map[string]string) string {
	name := cmp.Or(tags["aws:eks:cluster-name"], tags["eks:cluster-name"])
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if suffix, ok := strings.CutPrefix(key, "kubernetes.io/cluster/"); ok {
			name = cmp.Or(name, suffix)
		}
	}
	return name
}
