//go:build cloudwatch

package cloudwatch

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/smithy-go/encoding/cbor"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

const (
	jobScope   = `regions: [eu-west-1], roles: [{roleArn: "` + fuzztest.RoleARN + `"}]`
	jobMetric  = `{name: Orders, statistics: [Sum, Average, p99], period: 300, length: 300}`
	customJob  = `customNamespace: [{name: shop, namespace: Shop, ` + jobScope + `, metrics: [` + jobMetric + `]}]`
	staticJob  = `static: [{name: shop, namespace: Shop, ` + jobScope + `, metrics: [` + jobMetric + `]}]`
	taggedItem = `"Tags":[{"Key":"a","Value":"b"}]`
)

func formatDiscoveryJob(service string) string {
	return `discovery: {jobs: [{type: AWS/` + service + `, ` + jobScope + `, metrics: [` + jobMetric + `]}]}`
}

// A fuzzedOperation is a valid response, and a job that requests it.
type fuzzedOperation struct{ job, pattern, body string }

// listOperations returns the operations in the order of the server's routes. A new one belongs at
// the end, because fuzz inputs select them by index.
func listOperations() []fuzzedOperation {
	timestamp, value := &cbor.Tag{ID: 1, Value: cbor.Float64(1700000000)}, cbor.Float64(7)
	encode := func(name string, element cbor.Map) string {
		return string(cbor.Encode(cbor.Map{name: cbor.List{element}}))
	}
	const tags = `<tagSet><item><key>a</key><value>b</value></item></tagSet>`
	return []fuzzedOperation{
		{job: customJob}, {job: staticJob}, // the routes of StartSTS
		{customJob, "=GetCallerIdentity", `<R><GetCallerIdentityResult><Account>1</Account></GetCallerIdentityResult></R>`},
		{customJob, "=ListAccountAliases", `<R><ListAccountAliasesResult><AccountAliases><member>a</member></AccountAliases></ListAccountAliasesResult></R>`},
		{formatDiscoveryJob("SQS"), "/ListMetrics", encode("Metrics", newOrdersMetric("de"))},
		{customJob, "/GetMetricData", encode("MetricDataResults", cbor.Map{"Id": cbor.String("id_0"), "Values": cbor.List{value}, "Timestamps": cbor.List{timestamp}})},
		{staticJob, "/GetMetricStatistics", encode("Datapoints", cbor.Map{"Timestamp": timestamp, "Sum": value, "Average": value, "ExtendedStatistics": cbor.Map{"p99": value}})},
		{formatDiscoveryJob("SQS"), ".GetResources", `{"ResourceTagMappingList":[{"ResourceARN":"arn:aws:sqs:r:1:q",` + taggedItem + `},{"ResourceARN":"arn:aws:apigateway:r::/restapis/i"}]}`},
		{formatDiscoveryJob("AutoScaling"), "=DescribeAutoScalingGroups", `<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member><AutoScalingGroupARN>g</AutoScalingGroupARN>
<Tags><member><Key>a</Key><Value>b</Value></member></Tags></member></AutoScalingGroups></DescribeAutoScalingGroupsResult></R>`},
		{formatDiscoveryJob("ApiGateway"), "/restapis", `{"item":[{"id":"i","name":"n"}]}`},
		{formatDiscoveryJob("ApiGateway"), "/v2/apis", `{"items":[{"apiId":"i","name":"n"}]}`},
		{formatDiscoveryJob("DMS"), ".DescribeReplicationInstances", `{"ReplicationInstances":[{"ReplicationInstanceArn":"i","ReplicationInstanceIdentifier":"n"}]}`},
		{formatDiscoveryJob("DMS"), ".DescribeReplicationTasks", `{"ReplicationTasks":[{"ReplicationInstanceArn":"i","ReplicationTaskArn":"t"}]}`},
		{formatDiscoveryJob("EC2Spot"), "=DescribeSpotFleetRequests", `<DescribeSpotFleetRequestsResponse><spotFleetRequestConfigSet><item><spotFleetRequestId>s</spotFleetRequestId>` + tags + `</item></spotFleetRequestConfigSet></DescribeSpotFleetRequestsResponse>`},
		{formatDiscoveryJob("TransitGateway"), "=DescribeTransitGatewayAttachments", `<DescribeTransitGatewayAttachmentsResponse><transitGatewayAttachments><item><transitGatewayId>g</transitGatewayId>
<transitGatewayAttachmentId>a</transitGatewayAttachmentId>` + tags + `</item></transitGatewayAttachments></DescribeTransitGatewayAttachmentsResponse>`},
		{formatDiscoveryJob("Prometheus"), "/workspaces", `{"workspaces":[{"arn":"w","tags":{"a":"b"}}]}`},
		{formatDiscoveryJob("StorageGateway"), ".ListGateways", `{"Gateways":[{"GatewayId":"g","GatewayName":"n","GatewayARN":"a"}]}`},
		{formatDiscoveryJob("StorageGateway"), ".ListTagsForResource", `{` + taggedItem + `}`},
		{formatDiscoveryJob("DDoSProtection"), ".ListProtections", `{"Protections":[{"ResourceArn":"arn:aws:ec2:eu-west-1:1:eip/e","ProtectionArn":"p"}]}`},
	}
}

func startServer(t testing.TB) *fuzztest.Server {
	var routes []fuzztest.Route
	for _, o := range listOperations()[2:] {
		routes = append(routes, fuzztest.Route{Pattern: o.pattern, Body: o.body})
	}
	return fuzztest.StartSTS(t, routes...)
}

// scrapeJob returns the number of metrics of a new client, which has no credentials yet.
func scrapeJob(t testing.TB, job string) int {
	client, err := Open(Settings{Jobs: []byte("apiVersion: v1alpha1\n" + job)}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // the SDK retries some invalid responses with a backoff
	defer cancel()
	g, err := client.Ask(ctx)
	if err != nil {
		return 0
	}
	families, err := g.Gather()
	if strings.Contains(fmt.Sprint(err), "panic recovered") {
		t.Error(err)
	}
	return len(families)
}

func FuzzCloudWatchResponse(f *testing.F) {
	server, operations := startServer(f), listOperations()
	for i, o := range operations {
		if scrapeJob(f, o.job) == 0 {
			f.Fatalf("the valid responses give no metrics for %s", o.job)
		}
		f.Add(uint8(i), []byte(server.Routes[i].Body))
	}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		if int(route)%len(operations) < 2 {
			return // the SDK trusts STS to return complete credentials
		}
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() { scrapeJob(t, fuzztest.Pick(operations, route).job) })
	})
}

// The job has more metrics than the limiter has slots. The test hangs if a panic keeps its slot.
func TestIncompleteResponsesDoNotBlockLaterRequests(t *testing.T) {
	server := startServer(t)
	defer server.Replace(4, cbor.Encode(cbor.Map{"Metrics": cbor.List{cbor.Map{}}}))()
	if n := scrapeJob(t, strings.Replace(customJob, jobMetric, strings.Repeat(jobMetric+",", 9)+jobMetric, 1)); n == 0 {
		t.Error("the valid responses after the incomplete ones give no metrics")
	}
}
