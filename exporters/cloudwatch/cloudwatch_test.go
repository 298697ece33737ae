//go:build cloudwatch

package cloudwatch

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/smithy-go/encoding/cbor"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// A fakeCloudWatch responds as the CloudWatch documentation describes.
type fakeCloudWatch struct {
	mu      sync.Mutex
	calls   map[string]int
	respond func(operation string, n int, request cbor.Map) (status int, body cbor.Map)
}

func (c *fakeCloudWatch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.Header.Get("Smithy-Protocol") == "" { // the caller's identity: an account without aliases
		fmt.Fprint(w, `<Response><GetCallerIdentityResult><Account>123456789012</Account></GetCallerIdentityResult>
			<ListAccountAliasesResult><AccountAliases/></ListAccountAliasesResult></Response>`)
		return
	}
	request, _ := cbor.Decode(body)
	fields, _ := request.(cbor.Map)
	operation := path.Base(r.URL.Path)
	c.mu.Lock()
	c.calls[operation]++
	n := c.calls[operation]
	c.mu.Unlock()
	status, out := c.respond(operation, n, fields)
	w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
	w.Header().Set("Content-Type", "application/cbor")
	if kind, ok := out["__type"].(cbor.String); ok {
		_, code, _ := strings.Cut(string(kind), "#")
		w.Header().Set("X-Amzn-Query-Error", code+";Sender")
	}
	w.WriteHeader(status)
	w.Write(cbor.Encode(out))
}

func openClient(t *testing.T, c *fakeCloudWatch, log slog.Handler) *Client {
	t.Helper()
	c.calls = map[string]int{}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": s.URL, "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": "/none", "AWS_SHARED_CREDENTIALS_FILE": "/none",
	} {
		t.Setenv(name, value)
	}
	client, err := Open(Settings{Jobs: []byte(`
apiVersion: v1alpha1
customNamespace:
- name: shop
  namespace: Shop
  regions: [eu-west-1]
  roles: [{}]
  nilToZero: true
  metrics: [{name: Orders, statistics: [Sum], period: 300, length: 300}]
`)}, slog.New(log))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func newOrdersMetric(country string) cbor.Map {
	return cbor.Map{"Namespace": cbor.String("Shop"), "MetricName": cbor.String("Orders"),
		"Dimensions": cbor.List{cbor.Map{"Name": cbor.String("Country"), "Value": cbor.String(country)}}}
}

// Metrics on a second page are included, even if the first requests are throttled.
func TestAllPagesAreRequested(t *testing.T) {
	c := &fakeCloudWatch{respond: func(operation string, n int, request cbor.Map) (int, cbor.Map) {
		switch {
		case n == 1:
			return 400, cbor.Map{"__type": cbor.String("com.amazonaws.cloudwatch#ThrottlingException"), "message": cbor.String("Rate exceeded")}
		case operation == "ListMetrics" && request["NextToken"] == nil:
			return 200, cbor.Map{"Metrics": cbor.List{newOrdersMetric("de")}, "NextToken": cbor.String("more")}
		case operation == "ListMetrics":
			return 200, cbor.Map{"Metrics": cbor.List{newOrdersMetric("fr")}}
		}
		var results cbor.List
		for _, q := range request["MetricDataQueries"].(cbor.List) {
			results = append(results, cbor.Map{"Id": q.(cbor.Map)["Id"], "StatusCode": cbor.String("Complete"), "Values": cbor.List{cbor.Float64(7)},
				"Timestamps": cbor.List{&cbor.Tag{ID: 1, Value: cbor.Float64(time.Now().Unix())}}})
		}
		return 200, cbor.Map{"MetricDataResults": results}
	}}
	g, err := openClient(t, c, slog.NewTextHandler(t.Output(), nil)).Ask(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := ""
	for _, country := range []string{"de", "fr"} {
		want += fmt.Sprintf("aws_shop_orders_sum{account_id=\"123456789012\",dimension_Country=%q,name=\"shop\",region=\"eu-west-1\"} 7\n", country)
	}
	if err := testutil.GatherAndCompare(g, strings.NewReader("# HELP aws_shop_orders_sum Help is not implemented yet.\n# TYPE aws_shop_orders_sum gauge\n"+want)); err != nil {
		t.Error(err)
	}
}

// A rejected request yields no metrics, and the reason is logged.
func TestExpiredCredentialsAreLogged(t *testing.T) {
	c := &fakeCloudWatch{respond: func(string, int, cbor.Map) (int, cbor.Map) {
		return 403, cbor.Map{"__type": cbor.String("com.amazonaws.cloudwatch#ExpiredTokenException"), "message": cbor.String("The security token included in the request is expired")}
	}}
	var log strings.Builder
	g, err := openClient(t, c, slog.NewTextHandler(&log, nil)).Ask(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n, err := testutil.GatherAndCount(g); n != 0 || err != nil {
		t.Errorf("%d metrics, %v", n, err)
	}
	if !strings.Contains(log.String(), "is expired") {
		t.Errorf("got the log\n%s", log.String())
	}
}
