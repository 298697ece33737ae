package sdguard

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/charset"
)

// guardAzure repairs responses: the discoverer dereferences each tag and each IP
// configuration. It makes new clients for every refresh, so the only hook that sees a response is
// the retry predicate in the context.
func guardAzure(next refreshFunc, log *slog.Logger) refreshFunc {
	options := policy.RetryOptions{ShouldRetry: func(resp *http.Response, err error) bool {
		if err == nil && resp.StatusCode == http.StatusOK {
			repairAzureBody(resp, log)
		}
		// The result is that of the SDK's default policy.
		return err != nil || runtime.HasStatusCode(resp, http.StatusRequestTimeout, http.StatusTooManyRequests,
			http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout)
	}}

	return func(ctx context.Context) ([]*targetgroup.Group, error) {
		return next(policy.WithRetryOptions(ctx, options))
	}
}

// replaceJanitor stops the goroutine of the discoverer's cache, which would outlive each reload.
// Each refresh deletes the expired entries instead.
func replaceJanitor(cache reflect.Value, next refreshFunc) refreshFunc {
	getField(cache.Elem().FieldByName("janitor").Elem(), "done").Close()
	return func(ctx context.Context) ([]*targetgroup.Group, error) {
		cache.Interface().(interface{ DeleteExpired() }).DeleteExpired()
		return next(ctx)
	}
}

// repairAzureBody removes null values and unassigned IP configurations from a body. Invalid JSON stays,
// and the SDK reports it.
func repairAzureBody(resp *http.Response, log *slog.Logger) {
	body, err := runtime.Payload(resp)
	needsRepair := bytes.Contains(body, []byte("null")) || bytes.Contains(body, []byte("ipConfigurations"))
	if err != nil || !needsRepair {
		return
	}

	decoder := json.NewDecoder(bytes.NewReader(charset.Text(body)))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return
	}

	value = removeNulls(value)
	if !removeUnassignedIPs(findMember[object](value, "properties")) {
		LogSkipped(log, slog.LevelWarn, "the network interfaces", []string{findMember[string](value, "id") + " has no private IP"})
	}

	body, _ = json.Marshal(value) // a decoded value can be encoded
	resp.Body = io.NopCloser(bytes.NewReader(body))
}

// removeUnassignedIPs removes the IP configurations without a private address from the properties of a
// network interface, because one fails the whole refresh. An interface has them while it is being
// created or deleted. The result is false if they were the only ones.
func removeUnassignedIPs(properties object) bool {
	configs := findMember[[]any](properties, "ipConfigurations")
	if len(configs) == 0 {
		return true
	}

	configs = slices.DeleteFunc(configs, func(c any) bool { return findMember[string](c, "properties", "privateIPAddress") == "" })
	properties["ipConfigurations"] = configs
	return len(configs) > 0
}

func removeNulls(value any) any {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool { return member == nil })
		for name, member := range v {
			v[name] = removeNulls(member)
		}
	case []any:
		for i, element := range v {
			v[i] = removeNulls(element)
		}
		return slices.DeleteFunc(v, func(element any) bool { return element == nil })
	}
	return value
}

// raiseCacheInterval gives the discoverer a copy of its configuration with a refresh interval of at
// least a second. The discoverer still reads it for the expiry of its cache, and panics if three
// intervals are less than a second.
func raiseCacheInterval(config reflect.Value) {
	clone := reflect.New(config.Type().Elem())
	clone.Elem().Set(config.Elem())
	interval := clone.Elem().FieldByName("RefreshInterval")
	interval.SetInt(max(interval.Int(), int64(time.Second)))
	config.Set(clone)
}
