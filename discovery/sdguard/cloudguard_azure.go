package sdguard

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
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

// guardAzure removes null values from responses: the discoverer dereferences each tag and each IP
// configuration. It makes new clients for every refresh, so the only hook that sees a response is
// the retry predicate in the context.
func guardAzure(next refreshFunc) refreshFunc {
	options := policy.RetryOptions{ShouldRetry: func(resp *http.Response, err error) bool {
		if err == nil && resp.StatusCode == http.StatusOK {
			removeNullsFromBody(resp)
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

// removeNullsFromBody removes null values from a body. Invalid JSON stays, and the SDK reports it.
func removeNullsFromBody(resp *http.Response) {
	body, err := runtime.Payload(resp)
	if err != nil || !bytes.Contains(body, []byte("null")) {
		return
	}

	decoder := json.NewDecoder(bytes.NewReader(charset.Text(body)))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return
	}

	body, _ = json.Marshal(removeNulls(value)) // a decoded value can be encoded
	resp.Body = io.NopCloser(bytes.NewReader(body))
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
