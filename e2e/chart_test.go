package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A chartPod runs divvy as Alloy's Helm chart does once the image is replaced: in the image's
// read-only file system, with its own network, host name and mounts.
type chartPod struct {
	*divvy
	image    unpackedImage
	name     string
	command  []string          // values.alloy.command; nil: the image's
	mounts   map[string]string // by their path in the pod
	revision int               // of the ConfigMap
}

// containerScript creates the same mounts as the kubelet and the runtime. Only /tmp is writable; it
// contains the chart's storage path.
const containerScript = `
set -e
root=$0 name=$1 mounts=$2; shift 2
hostname "$name"
mount --bind "$root" "$root"
mount -t tmpfs -o mode=1777 none "$root/tmp"
mount --rbind /proc "$root/proc"
mount --rbind /dev "$root/dev"
IFS=,
for m in $mounts; do mount --bind "${m#*=}" "$root${m%%=*}"; done
unset IFS
mount -o remount,bind,ro "$root"
exec "$@"`

// launchPod starts the pod with arguments as the chart writes them.
func (p *chartPod) launchPod(net *testNetwork, number int, args ...string) {
	p.fx.t.Helper()
	var mounts []string
	for path, source := range p.mounts {
		mounts = append(mounts, path+"="+source)
	}
	command := p.command
	if command == nil {
		command = p.image.Entrypoint
	}
	p.spawn(slices.Concat(
		[]string{"ip", "netns", "exec", net.namespace(number), "unshare", "--mount", "--uts", "sh", "-c", containerScript, p.image.root, p.name, strings.Join(mounts, ",")},
		// HOSTNAME is the name of the node, not that of the pod.
		[]string{"env", "-i", "ALLOY_DEPLOY_MODE=helm", "HOSTNAME=worker-1", "K8S_NODE_NAME=worker-1"}, p.image.Env,
		[]string{"chroot", "--userspec=" + p.image.User, p.image.root}, command,
		[]string{"run", "/etc/alloy/config.alloy", "--storage.path=/tmp/alloy", "--server.http.listen-addr=0.0.0.0:12345", "--server.http.ui-path-prefix=/"},
		args,
		[]string{"--stability.level=generally-available"}))
}

// writeConfigMap makes text the content of the ConfigMap, and swaps it as the kubelet does:
// the file is a link through ..data, which is replaced at once.
func (p *chartPod) writeConfigMap(text string) {
	p.fx.t.Helper()
	p.revision++
	dir, fresh := p.mounts["/etc/alloy"], fmt.Sprintf("..2026_%d", p.revision)
	check(p.fx.t, os.Mkdir(filepath.Join(dir, fresh), 0o755))
	check(p.fx.t, os.WriteFile(filepath.Join(dir, fresh, "config.alloy"), []byte(text), 0o644))
	check(p.fx.t, os.Symlink(fresh, filepath.Join(dir, "..data_tmp")))
	check(p.fx.t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
	if p.revision == 1 {
		check(p.fx.t, os.Symlink("..data/config.alloy", filepath.Join(dir, "config.alloy")))
	}
}

// checkReload swaps the configuration and reloads it as the chart's sidecar does.
func (p *chartPod) checkReload(text string) {
	p.fx.t.Helper()
	p.writeConfigMap(text + "\nprometheus.relabel \"later\" {\n  forward_to = []\n}\n")
	resp, err := http.Post("http://"+p.addr+"/-/reload", "", nil)
	check(p.fx.t, err)
	defer resp.Body.Close()
	if response, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		p.fx.t.Errorf("reload: %s: %s", resp.Status, response)
	}
	if _, body := p.get("/api/v0/web/components"); !strings.Contains(body, "prometheus.relabel.later") {
		p.fx.t.Error("the new configuration does not run")
	}
}

// newChartPods prepares pods of one image in a network, with names as a StatefulSet gives them.
func newChartPods(t *testing.T, net *testNetwork, fx *fixture, count int, variant string) (list []*chartPod) {
	t.Helper()
	image := unpackImage(t, *image, variant)
	for _, dir := range []string{"proc", "dev", "var/log"} { // a runtime creates the mount points
		check(t, os.MkdirAll(filepath.Join(image.root, dir), 0o755))
	}
	var hosts strings.Builder
	for i := range count {
		fmt.Fprintf(&hosts, "%s alloy-cluster\n", net.addr(i))
	}
	names := filepath.Join(t.TempDir(), "hosts")
	check(t, os.WriteFile(names, []byte(hosts.String()), 0o644))
	check(t, os.WriteFile(filepath.Join(image.root, "etc/hosts"), nil, 0o644))
	for i := range count {
		d := &divvy{fx: fx, dir: t.TempDir(), addr: net.addr(i) + ":12345"}
		list = append(list, &chartPod{divvy: d, image: image, name: fmt.Sprintf("alloy-%d", i),
			mounts: map[string]string{"/etc/alloy": t.TempDir(), "/etc/hosts": names}})
	}
	return list
}

// A Deployment whose values name Alloy's program, and whose image runs as its own user.
func TestChartOfAlloyRunsADeployment(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 1)
	fx := openFixture(t, clusterFleet, net.addr(-1))
	p := newChartPods(t, net, fx, 1, "")[0]
	if p.image.User != "473:473" {
		t.Errorf("the image runs as %s", p.image.User)
	}
	p.command = []string{"/bin/alloy"}
	config := fx.formatFleetConfig("", fx.formatEndpoint(29009, ""))
	p.writeConfigMap(config)
	p.launchPod(net, 0, "--disable-reporting")
	p.awaitReady()
	fx.awaitReceived(2 * clusterTargets)
	p.checkReload(config)
	fx.awaitReceived(clusterTargets)
	p.stop()
}

// A DaemonSet that reads the node's files as root, as Alloy's image does.
func TestChartOfAlloyRunsADaemonSet(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 1)
	fx := openFixture(t, clusterFleet, net.addr(-1))
	p := newChartPods(t, net, fx, 1, "-root")[0]
	p.mounts["/var/log"] = t.TempDir()
	check(t, os.WriteFile(filepath.Join(p.mounts["/var/log"], "secret.log"), []byte("a line\n"), 0o600))
	var lines atomic.Int32
	defer fx.serve(fx.host+":23100", http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		lines.Add(1)
		rw.WriteHeader(http.StatusNoContent)
	})).Close()
	config := fx.formatFleetConfig("", fx.formatEndpoint(29009, "")) + fmt.Sprintf(`
loki.source.file "node" {
  targets    = [{"__path__" = "/var/log/secret.log"}]
  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url = "http://%s:23100/loki/api/v1/push"
  }
}
`, fx.host)
	p.writeConfigMap(config)
	p.launchPod(net, 0)
	p.awaitReady()
	fx.awaitReceived(2 * clusterTargets)
	fx.waitUntil(10*time.Second, "the node's log arrives", func() bool { return lines.Load() > 0 })
	p.checkReload(config)
	p.stop()
}

// A StatefulSet with clustering: pods find each other by the headless Service.
func TestChartOfAlloyRunsACluster(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 3)
	fx := openFixture(t, clusterFleet, net.addr(-1))
	all := newChartPods(t, net, fx, 3, "")
	config := fx.formatFleetConfig("  clustering {\n    enabled = true\n  }\n", fx.formatEndpoint(29009, ""))
	for i, p := range all {
		p.writeConfigMap(config)
		check(t, os.WriteFile(filepath.Join(p.mounts["/etc/alloy"], "secret"), []byte(firstSecret), 0o644))
		p.launchPod(net, i, "--cluster.enabled=true", "--cluster.join-addresses=alloy-cluster", "--cluster.name=shop",
			"--cluster.secret-file=/etc/alloy/secret")
	}
	for _, p := range all {
		p.awaitReady()
	}
	fx.waitUntil(30*time.Second, "all pods take part", func() bool {
		return !slices.ContainsFunc(all, func(p *chartPod) bool {
			return !slices.Equal(p.listParticipants(), []string{"alloy-0", "alloy-1", "alloy-2"})
		})
	})
	fx.awaitReceived(2 * clusterTargets)
	for _, p := range all {
		p.checkReload(config)
	}
	for _, p := range all {
		p.stop()
	}
}
