package platforms

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestAWSArgumentsMapToPrometheusSettings(t *testing.T) {
	checkSettings[EC2](t, "region = \"eu\"\naccess_key = \"a\"\nsecret_key = \"s\"\nfilter {\n name = \"tag:team\"\n values = [\"x\"]\n}\nfollow_redirects = false",
		"region: eu", "access_key: a", "secret_key: <secret>", "port: 80", "refresh_interval: 1m", "filters:\n- name: tag:team\n  values:\n  - x", "follow_redirects: false")
	checkSettings[Lightsail](t, "region = \"eu\"\nrole_arn = \"arn:r\"", "region: eu", "role_arn: arn:r")
	checkSettings[AWS](t, "role = \"ecs\"\nregion = \"eu\"\nclusters = [\"c\"]\nexternal_id = \"e\"", "role: ecs", "region: eu", "clusters:\n- c", "external_id: e")
	if _, err := decode[AWS](`role = "s3"`); err == nil || !strings.Contains(err.Error(), `unknown AWS SD role "s3"`) {
		t.Errorf("got %v", err)
	}
	if _, err := decode[EC2]("filter {\n name = \"a\"\n values = []\n}"); err == nil || !strings.Contains(err.Error(), "values cannot be empty") {
		t.Errorf("got %v", err)
	}
}

// newEC2Handler rejects the first request with expired credentials, and then serves one page per
// address.
func newEC2Handler(addresses ...string) http.HandlerFunc {
	expired := true
	return func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseForm(); err != nil || r.Form.Get("Action") != "DescribeInstances" {
			http.Error(w, "", http.StatusBadRequest)
			return
		}
		if expired {
			expired = false
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, "<Response><Errors><Error><Code>AuthFailure</Code><Message>the token has expired</Message></Error></Errors></Response>")
			return
		}
		page, next := 0, ""
		if _, err := fmt.Sscan(r.Form.Get("NextToken"), &page); err != nil {
			page = 0
		}
		if page+1 < len(addresses) {
			next = fmt.Sprintf("<nextToken>%d</nextToken>", page+1)
		}
		fmt.Fprintf(w, `<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><reservationSet><item>
			<ownerId>1</ownerId><instancesSet><item><instanceId>i-%d</instanceId><imageId>ami</imageId>
			<instanceState><code>16</code><name>running</name></instanceState><instanceType>m5.large</instanceType>
			<placement><availabilityZone>of-environment-a</availabilityZone></placement>
			<privateIpAddress>%s</privateIpAddress></item></instancesSet></item></reservationSet>%s</DescribeInstancesResponse>`,
			page, addresses[page], next)
	}
}

// Without a region the one of the machine is found when discovery runs. All pages are read, and
// an error is shown while it lasts.
func TestInstancesAreFoundInTheRegionOfTheMachine(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none,
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
	} {
		t.Setenv(name, value)
	}
	srv := httptest.NewServer(newEC2Handler("10.0.0.1", "10.0.0.2"))
	t.Cleanup(srv.Close)
	for _, a := range []Arguments{
		EC2{Common: defaultAWSCommon()},
		AWS{Role: "ec2", Common: defaultAWSCommon()},
	} {
		t.Setenv("AWS_REGION", "")
		switch kind := a.(type) {
		case EC2:
			kind.Common.Endpoint = srv.URL
			kind.Common.AccessKey = "a"
			kind.Common.SecretKey = "s"
			kind.Common.RefreshInterval = 50 * time.Millisecond
			a = kind
		case AWS:
			kind.Common.Endpoint = srv.URL
			kind.Common.AccessKey = "a"
			kind.Common.SecretKey = "s"
			kind.Common.RefreshInterval = 50 * time.Millisecond
			a = kind
		}
		c := Source(a)
		t.Setenv("AWS_REGION", "of-environment")
		lists := make(chan []telemetry.Target, 100)
		p, err := discovery.New(discovery.Config{
			Source: c, Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
			Publish: func(list []telemetry.Target) { lists <- list }, Every: 100 * time.Millisecond,
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { p.Run(ctx); close(done) }()
		timeout := time.After(20 * time.Second)
		for found := false; !found; {
			select {
			case list := <-lists:
				found = len(list) == 2 && list[1].Get("__address__") == "10.0.0.2:80" && list[1].Get("__meta_ec2_region") == "of-environment"
			case <-timeout:
				t.Fatalf("%T finds nothing: %v", a, p.Problems())
			}
		}
		cancel()
		<-done
	}
}
