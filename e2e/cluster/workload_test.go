package cluster

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

// A workload describes a pod that runs the program in ./cmd/workload.
type workload struct {
	name      string
	node      string // empty: any
	args      []string
	annotated bool   // the chart scrapes its first target
	hostPID   bool   // it sees the processes of the node
	hostPath  string // a directory of the node to mount at /host
}

// newWriter describes a pod that writes five lines a second.
func newWriter(name, node string) workload {
	return workload{name: name, node: node, args: []string{"targets", "-line-interval=200ms"}}
}

func (w workload) podSpec() object {
	container := object{
		"name":            "workload",
		"image":           imageRepository + ":" + images.workload,
		"imagePullPolicy": "Never",
		"args":            w.args,
		"ports":           []object{{"containerPort": counts.Port}},
		// Without a request, the pod would get no CPU time on a busy node.
		"resources": object{"requests": object{"cpu": "50m"}},
	}
	spec := object{
		"containers":                    []object{container},
		"restartPolicy":                 "Never",
		"nodeName":                      w.node,
		"hostPID":                       w.hostPID,
		"automountServiceAccountToken":  false,
		"terminationGracePeriodSeconds": 1,
	}

	if w.hostPath != "" {
		container["volumeMounts"] = []object{{"name": "host", "mountPath": "/host"}}
		spec["volumes"] = []object{{"name": "host", "hostPath": object{"path": w.hostPath}}}
	}
	return spec
}

func (fx *fixture) createPod(w workload) {
	fx.t.Helper()
	metadata := object{"name": w.name}
	if w.annotated {
		metadata["annotations"] = object{
			"prometheus.io/scrape": "true",
			"prometheus.io/port":   strconv.Itoa(counts.Port),
			"prometheus.io/path":   "/t/0/metrics",
		}
	}

	fx.must(api.post(podsPath(fx.namespace), object{"metadata": metadata, "spec": w.podSpec()}))
}

// startServers creates pods, and waits until they serve their reports.
func (fx *fixture) startServers(list ...workload) []pod {
	fx.t.Helper()
	for _, w := range list {
		fx.createPod(w)
	}

	pods := make([]pod, len(list))
	for i, w := range list {
		fx.waitUntil(startTimeout, w.name+" responds", func() error {
			if err := api.get(podsPath(fx.namespace)+"/"+w.name, &pods[i]); err != nil {
				return err
			}
			if !pods[i].isReady() {
				return fmt.Errorf("its status is %+v", pods[i].Status)
			}
			return api.get(pods[i].proxyPath(counts.Port, "/report"), new(object))
		})
	}
	return pods
}

// startApps starts two annotated pods on each node. Each has one target and writes lines.
func (fx *fixture) startApps(nodes ...string) []pod {
	fx.t.Helper()
	var list []workload
	for i := range 2 * len(nodes) {
		w := newWriter(fmt.Sprintf("app-%d", i), nodes[i%len(nodes)])
		w.annotated = true
		list = append(list, w)
	}
	return fx.startServers(list...)
}

// awaitOutput waits until a pod has succeeded, and returns its log.
func (fx *fixture) awaitOutput(name string) string {
	fx.t.Helper()
	var p pod
	fx.waitUntil(startTimeout, name+" has ended", func() error {
		if err := api.get(podsPath(fx.namespace)+"/"+name, &p); err != nil {
			return err
		}
		if p.Status.Phase != "Succeeded" && p.Status.Phase != "Failed" {
			return fmt.Errorf("it is %s", p.Status.Phase)
		}
		return nil
	})

	output, err := api.send(http.MethodGet, p.path()+"/log", "")
	fx.must(err)
	if p.Status.Phase == "Failed" {
		fx.t.Fatalf("%s failed: %s", name, output)
	}
	return string(output)
}

func (fx *fixture) jobsPath() string { return "/apis/batch/v1/namespaces/" + fx.namespace + "/jobs" }

// createJob creates a Job that writes lines for a second, and is deleted as soon as it has ended.
func (fx *fixture) createJob(name string, lines int) {
	fx.t.Helper()
	w := workload{args: []string{"job", name, strconv.Itoa(lines)}}
	spec := object{"ttlSecondsAfterFinished": 0, "backoffLimit": 0, "template": object{"spec": w.podSpec()}}

	fx.must(api.post(fx.jobsPath(), object{"metadata": object{"name": name}, "spec": spec}))
}

// waitForJobs waits until at most limit Jobs exist.
func (fx *fixture) waitForJobs(limit int) {
	fx.t.Helper()
	fx.waitUntil(2*time.Minute, "Jobs have ended", func() error {
		var jobs struct{ Items []struct{} }
		if err := api.get(fx.jobsPath(), &jobs); err != nil {
			return err
		}
		if len(jobs.Items) > limit {
			return fmt.Errorf("%d are left", len(jobs.Items))
		}
		return nil
	})
}

// formatURL returns the URL of a path of a workload, for other pods.
func formatURL(p pod, path string) string {
	return "http://" + net.JoinHostPort(p.Status.PodIP, strconv.Itoa(counts.Port)) + path
}

// readProduction returns the scrapes that pods have served, and the lines that they have written.
func (fx *fixture) readProduction(pods []pod) production {
	fx.t.Helper()
	all := production{scrapes: scrapesByTarget{}, lines: map[string]int{}}
	for _, p := range pods {
		var report counts.Produced
		fx.must(api.get(p.proxyPath(counts.Port, "/report"), &report))

		maps.Copy(all.scrapes, report.Scrapes)
		all.lines[p.Metadata.Name] = report.Lines
	}
	return all
}
