package docker

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/moby"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newConfig(d *dockerfake.Daemon) Config {
	c := moby.DefaultDockerSDConfig
	c.Host = d.Host
	c.RefreshInterval = model.Duration(time.Hour)
	return Config{&c}
}

// A container is listed once it has started, though the interval is an hour, and also if it
// has stopped a moment later.
func TestShortLivedContainerIsFound(t *testing.T) {
	d := dockerfake.Start(t)
	lists := make(chan []telemetry.Target, 100)
	p, err := discovery.New(discovery.Config{
		Source: newConfig(d), Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
		Publish: func(list []telemetry.Target) { lists <- list }, Every: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { p.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	if list := <-lists; len(list) != 0 {
		t.Fatalf("found %v", list)
	}
	d.Create("short", false, map[string]string{"com.example/app": "x"})
	d.Run("short")
	before := d.RequestCount("list")
	for d.RequestCount("networks") <= before { // networks are requested after the container list
		<-time.After(time.Millisecond)
	}
	d.Stop("short")
	list := <-lists
	if len(list) != 1 || list[0].Get("__meta_docker_container_label_com_example_app") != "x" || list[0].Get(labelID) != "short" {
		t.Errorf("found %v", list)
	}
}

func TestTargetsStayForMinimumLifetime(t *testing.T) {
	cache, begin := containerCache{}, time.Unix(0, 0)
	list := func(ids ...string) []*targetgroup.Group {
		g := &targetgroup.Group{Source: "Docker"}
		for _, id := range ids {
			g.Targets = append(g.Targets, model.LabelSet{labelID: model.LabelValue(id)})
		}
		return []*targetgroup.Group{g}
	}
	f := func(after time.Duration, listed []*targetgroup.Group, wait time.Duration, gone ...string) {
		t.Helper()
		got, gotWait := cache.retainShortLived(listed, begin.Add(after))
		want := list(gone...)
		want[0].Source = "gone"
		if diff := cmp.Diff(append(listed, want...), got); diff != "" || gotWait != wait {
			t.Errorf("after %v: wait %v, want %v\n%s", after, gotWait, wait, diff)
		}
	}
	f(0, list("a"), 0)
	f(4*time.Second, list("a", "b"), 0)
	f(6*time.Second, list(), 4*time.Second, "a", "b")
	f(7*time.Second, list("a"), 7*time.Second, "b")
	f(12*time.Second, list(), 2*time.Second, "b")
	f(14*time.Second, list(), 0)
	if len(cache) != 0 {
		t.Errorf("%d containers are still known", len(cache))
	}
}

func TestContainerThatExitsBeforeTheListIsFound(t *testing.T) {
	d := dockerfake.Start(t)
	d.Create("old", false, nil)
	d.Create("short", false, nil)

	lists := make(chan []telemetry.Target, 100)
	p, err := discovery.New(discovery.Config{
		Source: newConfig(d), Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
		Publish: func(list []telemetry.Target) { lists <- list }, Every: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { p.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()

	<-lists
	for d.RequestCount("list") < 2 { // the second follows the opening of the event stream
		<-time.After(time.Millisecond)
	}
	d.RunBriefly("short")

	select {
	case list := <-lists:
		if len(list) != 1 || list[0].Get(labelID) != "short" || list[0].Get("__address__") != "exited.invalid:80" {
			t.Errorf("found %v", list)
		}
	case <-time.After(30 * time.Second):
		t.Error("found nothing")
	}
}
