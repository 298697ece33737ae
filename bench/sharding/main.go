// Command sharding measures how clusters of divvy and vmagent divide the pods of a real Kubernetes
// API server. It needs Linux, and must run in the source tree.
//
//	make build kubeserver && go run ./bench/sharding -vmagent bench/.cache/vmagent
//
// The pods are created once. Each configuration then runs in three phases:
//
//	start    until every target has been scraped    bytes from the API server
//	window   two scrape intervals                   CPU time, missed and doubled scrapes
//	churn    pods get a new annotation              bytes from the API server, then memory
//
// All servers listen on loopback. A relabel rule directs every scrape to one server in this
// process, so the pod IPs are never dialled.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/kubeobjects"
)

type options struct {
	divvy, vmagent     string // paths of the programs
	configurations     []string
	clusterSizes       []int
	hosts, pods, churn int
	interval           time.Duration
	startTimeout       time.Duration
}

func main() {
	log.SetFlags(log.Ltime)
	o, err := parseOptions(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "sharding:", err)
		os.Exit(2)
	}
	tb := newStandaloneTB()
	kube := startKubernetes(tb, o)
	fmt.Printf("%d pods on %d hosts, scraped every %s; the churn phase updates %d pods\n\n", o.pods, o.hosts, o.interval, o.churn)
	fmt.Println(tableHeader)
	status := 0
	for _, size := range o.clusterSizes {
		for _, name := range o.configurations {
			r := &run{options: o, tb: tb, kube: kube, name: name, size: size}
			if err := r.printRow(); err != nil {
				log.Printf("%s with %d nodes: %v", name, size, err)
				status = 1
			}
			if tb.Context().Err() != nil {
				tb.Fatal("interrupted")
			}
		}
	}
	tb.exit(status)
}

func parseOptions(args []string) (options, error) {
	var o options
	fs := flag.NewFlagSet("sharding", flag.ExitOnError)
	fs.StringVar(&o.divvy, "binary", "./divvy", "`path` of divvy")
	fs.StringVar(&o.vmagent, "vmagent", "bench/.cache/vmagent", "`path` of vmagent")
	only := fs.String("only", strings.Join(configurations, ","), "`names` of the configurations to run")
	sizes := fs.String("nodes", "3,9", "`numbers` of collectors in a cluster")
	fs.IntVar(&o.hosts, "hosts", 200, "`number` of Kubernetes nodes")
	fs.IntVar(&o.pods, "pods", 20_000, "`number` of pods")
	fs.IntVar(&o.churn, "churn", 1000, "`number` of pods to update in the churn phase; at most all")
	fs.DurationVar(&o.interval, "interval", 30*time.Second, "scrape interval")
	fs.DurationVar(&o.startTimeout, "start-timeout", 5*time.Minute, "time limit for the first scrape of all targets")
	_ = fs.Parse(args) // exits on an error

	var errs []error
	if o.hosts < 1 || o.pods < 1 || o.pods > kubeobjects.MaxPods || o.churn < 0 || o.interval < time.Second {
		errs = append(errs, fmt.Errorf("need -hosts >= 1, -pods from 1 to %d, -churn >= 0 and -interval >= 1s", kubeobjects.MaxPods))
	}
	o.churn = min(o.churn, o.pods)
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 {
			errs = append(errs, fmt.Errorf("-nodes: %q is not a positive number", text))
		}
		o.clusterSizes = append(o.clusterSizes, size)
	}
	o.configurations = strings.Split(*only, ",")
	for _, name := range o.configurations {
		if !slices.Contains(configurations, name) {
			errs = append(errs, fmt.Errorf("-only: %q is not one of %s", name, strings.Join(configurations, ", ")))
		} else if _, err := exec.LookPath(o.selectProgram(name)); err != nil {
			errs = append(errs, err)
		}
	}
	return o, errors.Join(errs...)
}

func (o options) selectProgram(configuration string) string {
	if configuration == vmagent {
		return o.vmagent
	}
	return o.divvy
}
