package sdguard

import (
	"context"
	"log/slog"
	"reflect"

	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// The code in cloudguard*.go repairs responses of AWS and Azure before Prometheus' discoverers read them.
//
// The discoverers for ECS, ElastiCache, MSK and Azure dereference optional fields in goroutines
// of their own, so a missing field would end the process. Valid responses omit some of those
// fields, so the package repairs a response instead of rejecting it. No discoverer accepts a
// client, so InstallForClouds works by reflection. Its tests are in components/discovery/platforms.

type refreshFunc = func(context.Context) ([]*targetgroup.Group, error)

// InstallForClouds adds the repairs to one of these discoverers. Other values stay unchanged. It must be
// called before the discoverer runs.
func InstallForClouds(discoverer any) {
	d := reflect.Indirect(reflect.ValueOf(discoverer))

	var wrap func(refreshFunc) refreshFunc
	switch d.Type().String() {
	case "aws.ECSDiscovery":
		wrap = func(next refreshFunc) refreshFunc { return restoreTaskGroups(guardAWS(getField(d, "ecs"), next)) }
	case "aws.ElasticacheDiscovery":
		wrap = func(next refreshFunc) refreshFunc { return guardAWS(getField(d, "elasticacheClient"), next) }
	case "aws.MSKDiscovery":
		wrap = func(next refreshFunc) refreshFunc { return guardAWS(getField(d, "msk"), next) }
	case "azure.Discovery":
		raiseCacheInterval(getField(d, "cfg"))
		log := getField(d, "logger").Interface().(*slog.Logger)
		wrap = func(next refreshFunc) refreshFunc { return replaceJanitor(getField(d, "cache"), guardAzure(next, log)) }
	default:
		return
	}

	refresh := getField(d.FieldByName("Discovery").Elem(), "refreshf").Addr().Interface().(*refreshFunc)
	*refresh = wrap(*refresh)
}

// getField returns a field of an addressable struct. It can be set even if it is not exported.
func getField(v reflect.Value, name string) reflect.Value {
	field := v.FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
