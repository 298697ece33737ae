package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// recordLogs copies the log of each container of divvy to a file until the test ends. The logs of
// replaced pods could not be read afterwards.
func (r *release) recordLogs() {
	var group sync.WaitGroup
	ctx := r.t.Context()
	group.Go(func() { r.followPods(ctx) })

	r.t.Cleanup(func() {
		group.Wait()
		if r.t.Failed() {
			r.saveState()
		}
	})
}

func (r *release) followPods(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()

	isFollowed := map[string]bool{}
	ticks := time.Tick(2 * pollInterval)
	for {
		// After an error, the next tick lists the pods again.
		pods, _ := r.listPods()
		for _, p := range pods {
			if p.container().ContainerID == "" || isFollowed[p.incarnation()] {
				continue
			}

			isFollowed[p.incarnation()] = true
			group.Go(func() { r.followLog(ctx, p) })
		}

		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}

func (r *release) followLog(ctx context.Context, p pod) {
	f, err := os.Create(filepath.Join(r.dir, p.incarnation()+".log"))
	if err != nil {
		r.t.Error(err)
		return
	}
	defer f.Close()

	fmt.Fprintf(f, "%s on %s, image %s\n", p.Status.PodIP, p.Spec.NodeName, p.Spec.Containers[0].Image)
	log, err := api.open(ctx, http.MethodGet, p.path()+"/log?follow=true", "")
	if err != nil {
		fmt.Fprintln(f, err)
		return
	}
	defer log.Close()

	// The copy ends with the container, or with the test.
	io.Copy(f, log)
}

// saveState writes the state of the namespace and of the fleet beside the logs.
func (r *release) saveState() {
	dir, _ := filepath.Abs(r.dir)
	r.t.Logf("the logs and the state of the pods are in %s", dir)

	save := func(name string, content []byte, err error) {
		if err != nil {
			content = []byte(err.Error())
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			r.t.Error(err)
		}
	}

	state, err := runCommand("kubectl", "--namespace", r.namespace, "get", "pods,events", "--output=wide")
	save("pods.txt", []byte(state), err)

	pods, _ := r.listPods()
	for _, p := range pods {
		metrics, err := p.readMetrics()
		save(p.incarnation()+".metrics", metrics, err)
	}
}
