package sdguard

import (
	"context"
	"path"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// requiredFields lists, for types of the SDK, the pointers that a discoverer uses without a check.
var requiredFields = map[string][]string{
	"ecs.DescribeClustersOutput": {"Clusters.ClusterArn", "Clusters.ClusterName"},
	"ecs.DescribeServicesOutput": {"Services.ServiceName"},
	"ecs.DescribeTasksOutput": {
		"Tasks.TaskArn", "Tasks.TaskDefinitionArn", "Tasks.Group", "Tasks.AvailabilityZone", "Tasks.DesiredStatus", "Tasks.LastStatus",
		"Tasks.Attachments.Details.Name", "Tasks.Attachments.Details.Value",
	},
	"elasticache.DescribeCacheClustersOutput": {"CacheClusters.ARN", "CacheClusters.CacheClusterId", "CacheClusters.CacheClusterStatus"},
	"elasticache.DescribeServerlessCachesOutput": {
		"ServerlessCaches.ARN", "ServerlessCaches.ServerlessCacheName", "ServerlessCaches.Status",
		"ServerlessCaches.Engine", "ServerlessCaches.FullEngineVersion", "ServerlessCaches.MajorEngineVersion",
	},
	"kafka.DescribeClusterV2Output": listKafkaFields("ClusterInfo"),
	"kafka.ListClustersV2Output":    listKafkaFields("ClusterInfoList"),
}

func listKafkaFields(cluster string) []string {
	return []string{
		cluster + ".Provisioned.CurrentBrokerSoftwareInfo.ConfigurationRevision",
		cluster + ".Provisioned.OpenMonitoring.Prometheus.JmxExporter.EnabledInBroker",
		cluster + ".Provisioned.OpenMonitoring.Prometheus.NodeExporter.EnabledInBroker",
	}
}

// A hookContext calls hook when a context with a timeout is derived from it.
type hookContext struct {
	context.Context
	hook func()
}

func (c hookContext) Deadline() (time.Time, bool) {
	c.hook()
	return c.Context.Deadline()
}

// guardAWS wraps the client in a field of a discoverer. The discoverer makes that client within a
// refresh, and then derives a context with a timeout for its first request. No other hook runs
// between these steps.
func guardAWS(client reflect.Value, next refreshFunc) refreshFunc {
	wrap := sync.OnceFunc(func() { wrapOperations(client) })
	hook := func() {
		if !client.IsNil() {
			wrap()
		}
	}
	return func(ctx context.Context) ([]*targetgroup.Group, error) { return next(hookContext{ctx, hook}) }
}

// wrapOperations adds repairOutput to each operation of a client, which is an interface that
// holds a struct of functions with the signature (ctx, *Input, ...options) (*Output, error).
func wrapOperations(client reflect.Value) {
	operations := reflect.New(client.Elem().Type()).Elem() // an addressable copy
	operations.Set(client.Elem())

	for field := range operations.Fields() {
		operation := getField(operations, field.Name)
		original := reflect.ValueOf(operation.Interface())
		operation.Set(reflect.MakeFunc(field.Type, func(args []reflect.Value) []reflect.Value {
			results := original.CallSlice(args)
			if results[1].IsNil() {
				repairOutput(args[1].Elem(), results[0].Elem())
			}
			return results
		}))
	}
	client.Set(operations)
}

func repairOutput(input, output reflect.Value) {
	name := output.Type().String()
	for _, field := range requiredFields[name] {
		fillPointers(output, field)
	}

	switch name {
	case "ecs.DescribeClustersOutput":
		addMissingClusters(output.FieldByName("Clusters"), input.FieldByName("Clusters").Interface().([]string))
	case "ecs.DescribeTasksOutput":
		for _, task := range output.FieldByName("Tasks").Seq2() {
			if group := task.FieldByName("Group").Elem(); !strings.Contains(group.String(), ":") {
				group.SetString(group.String() + groupSuffix)
			}
		}
	}
}

// fillPointers makes each nil pointer along a path of field names point to a zero value.
func fillPointers(v reflect.Value, fields string) {
	switch v.Kind() {
	case reflect.Slice:
		for _, element := range v.Seq2() {
			fillPointers(element, fields)
		}
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fillPointers(v.Elem(), fields)
	case reflect.Struct:
		name, rest, _ := strings.Cut(fields, ".")
		fillPointers(v.FieldByName(name), rest)
	}
}

// addMissingClusters adds a cluster for each requested ID that is not the ARN of one, because the
// discoverer looks them up by ARN. Such an ID is a short name, or belongs to a deleted cluster.
func addMissingClusters(clusters reflect.Value, ids []string) {
	for _, id := range ids {
		name := path.Base(id)
		found := false
		added := reflect.New(clusters.Type().Elem()).Elem()
		for _, cluster := range clusters.Seq2() {
			found = found || cluster.FieldByName("ClusterArn").Elem().String() == id
			if cluster.FieldByName("ClusterName").Elem().String() == id {
				added.Set(cluster)
			}
		}

		if !found {
			added.FieldByName("ClusterArn").Set(reflect.ValueOf(&id))
			added.FieldByName("ClusterName").Set(reflect.ValueOf(&name))
			clusters.Set(reflect.Append(clusters, added))
		}
	}
}

// groupSuffix is appended to a task group without a colon, because the discoverer reads the part
// after the colon. restoreTaskGroups removes it from the targets.
const groupSuffix = ":\x00"

func restoreTaskGroups(next refreshFunc) refreshFunc {
	const label = "__meta_ecs_task_group"
	return func(ctx context.Context) ([]*targetgroup.Group, error) {
		groups, err := next(ctx)
		for _, group := range groups {
			for _, target := range group.Targets {
				target[label] = model.LabelValue(strings.TrimSuffix(string(target[label]), groupSuffix))
			}
		}
		return groups, err
	}
}
