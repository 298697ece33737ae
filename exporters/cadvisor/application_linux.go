package cadvisor

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/google/cadvisor/collector"
	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"
	"github.com/prometheus/common/model"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	maxApplicationMetrics = 100     // of one collector, as in cAdvisor
	maxApplicationBytes   = 1 << 20 // of a collector's configuration, and of a response
)

var applicationClient = &http.Client{Timeout: 5 * time.Second, Transport: limitedTransport{}}

// A limitedTransport fails a body that exceeds maxApplicationBytes.
type limitedTransport struct{}

func (limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxApplicationBytes)
	}
	return response, err
}

// An applicationHandler runs the collectors that the io.cadvisor.metric.* labels of a container
// configure. It limits them and recovers from their panics, because the container chooses their
// configuration and their responses.
type applicationHandler struct {
	container.ContainerHandler
	collectors collector.CollectorManager
}

// addApplicationMetrics returns h, with collectors if its labels name some. root is the root
// directory of the machine.
func addApplicationMetrics(h container.ContainerHandler, root string) container.ContainerHandler {
	files := collector.GetCollectorConfigs(h.GetContainerLabels())
	if len(files) == 0 {
		return h
	}

	collectors, _ := collector.NewCollectorManager()
	for name, file := range files {
		if c, err := newApplicationCollector(h, name, root, file); err != nil {
			klog.Warningf("cannot use the collector %q of a container: %v", name, err)
		} else {
			_ = collectors.RegisterCollector(c)
		}
	}
	return applicationHandler{h, collectors}
}

func newApplicationCollector(h container.ContainerHandler, name, root, file string) (collector.Collector, error) {
	processes, err := h.ListProcesses(container.ListRecursive)
	if len(processes) == 0 {
		return nil, errors.Join(errors.New("the container has no process"), err)
	}

	config, err := readRegularFile(filepath.Join(root, "proc", strconv.Itoa(processes[0]), "root", filepath.Join("/", file)))
	if err != nil {
		return nil, err
	}

	if strings.HasPrefix(name, "prometheus") || strings.HasPrefix(name, "Prometheus") {
		return collector.NewPrometheusCollector(name, config, maxApplicationMetrics, h, applicationClient)
	}
	return collector.NewCollector(name, config, maxApplicationMetrics, h, applicationClient)
}

// readRegularFile rejects devices and pipes, which may never end.
func readRegularFile(name string) ([]byte, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return io.ReadAll(io.LimitReader(f, maxApplicationBytes))
}

// GetStats adds the metrics of the collectors. The manager keeps a result that has an error.
func (h applicationHandler) GetStats() (*v1.ContainerStats, error) {
	stats, err := h.ContainerHandler.GetStats()
	if stats == nil {
		return nil, err
	}

	return stats, errors.Join(err, supervise.Catch(func() (err error) {
		_, stats.CustomMetrics, err = h.collectors.Collect()
		// An invalid series would fail the scrape of all containers.
		maps.DeleteFunc(stats.CustomMetrics, func(name string, values []v1.MetricVal) bool {
			return name == "" || !utf8.ValidString(name) || slices.ContainsFunc(values, hasInvalidLabels)
		})
		return err
	}))
}

// hasInvalidLabels also reports names that cAdvisor would change, since two may then be equal.
func hasInvalidLabels(v v1.MetricVal) bool {
	for name, value := range v.Labels {
		if !model.LegacyValidation.IsValidLabelName("app_"+name) || !utf8.ValidString(value) {
			return true
		}
	}
	return false
}
