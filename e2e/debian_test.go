package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

var (
	debian     = flag.String("debian", "", "a directory that debootstrap has filled, for TestDebian…; the test works in a copy")
	debPackage = flag.String("deb", "", "divvy's package for Debian")
	debBefore  = flag.String("deb-before", "", "a package of an older divvy that is upgraded")
)

// A debianRoot is a bare Debian without a running system.
type debianRoot struct {
	t   *testing.T
	dir string
}

// newDebian copies the directory that debootstrap created.
func newDebian(t *testing.T) *debianRoot {
	t.Helper()
	if *debian == "" || *debPackage == "" {
		t.Skip("needs packages and a bare Debian: make debian")
	}
	r := &debianRoot{t: t, dir: filepath.Join(t.TempDir(), "root")}
	if out, err := exec.Command("cp", "-a", *debian, r.dir).CombinedOutput(); err != nil {
		t.Fatalf("copy %s: %v: %s", *debian, err, out)
	}
	return r
}

// run runs a command in the root and returns its output. The command must succeed.
func (r *debianRoot) run(args ...string) string {
	r.t.Helper()
	out, err := exec.Command("chroot", append([]string{r.dir}, args...)...).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v: %s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// installPackage installs a package file of the host, replacing any installed version.
func (r *debianRoot) installPackage(deb string) {
	r.t.Helper()
	text, err := os.ReadFile(deb)
	check(r.t, err)
	check(r.t, os.WriteFile(filepath.Join(r.dir, "divvy.deb"), text, 0o644))
	r.run("dpkg", "--force-unsafe-io", "--install", "/divvy.deb")
}

// readUnitCommand returns the command of the unit, in its working directory and with its
// environment, as its user.
func (r *debianRoot) readUnitCommand() []string {
	r.t.Helper()
	text, err := os.ReadFile(filepath.Join(r.dir, "usr/lib/systemd/system/divvy.service"))
	check(r.t, err)
	var script, user, command string
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "User":
			user = value
		case "WorkingDirectory":
			script += "cd " + value + "\n"
		case "EnvironmentFile":
			file := strings.TrimPrefix(value, "-")
			script += fmt.Sprintf("[ ! -e %[1]s ] || . %[1]s\n", file)
		case "ExecStart":
			command = value // sh and systemd both split its variables into words
		}
	}
	return []string{"chroot", "--userspec=" + user + ":" + user, r.dir, "sh", "-e", "-c", script + "exec " + command}
}

// On a bare Debian the package installs, runs as its own user, and delivers the older version's
// queue. Removal keeps the configuration and data; a purge deletes them.
func TestDebianPackage(t *testing.T) {
	t.Parallel()
	r := newDebian(t)
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 20})
	d := &divvy{fx: fx, dir: t.TempDir(), addr: fx.host + ":22345"}
	configure := func() {
		t.Helper()
		config := filepath.Join(r.dir, "etc/divvy/config.alloy")
		check(t, os.WriteFile(config, []byte(fx.formatFleetConfig("", fx.formatEndpoint(29009, ""))), 0o640))
		flags := fmt.Sprintf("CONFIG_FILE=/etc/divvy/config.alloy\nCUSTOM_ARGS=\"--server.http.listen-addr=%s\"\n", d.addr)
		check(t, os.WriteFile(filepath.Join(r.dir, "etc/default/divvy"), []byte(flags), 0o644))
	}
	if *debBefore != "" {
		r.installPackage(*debBefore)
		configure()
		fx.stopReceiver()
		d.spawn(r.readUnitCommand())
		d.awaitReady()
		fx.awaitScrapes(50)
		d.stop()
		fx.startReceiver()
	}
	r.installPackage(*debPackage)
	if *debBefore == "" {
		configure()
	}
	d.spawn(r.readUnitCommand())
	d.awaitReady()
	fx.awaitReceived(50)
	fx.awaitDelivery(20 * time.Second) // including the older version's queue
	d.stop()
	if owner := strings.TrimSpace(r.run("stat", "-c", "%U %a", "/var/lib/divvy", "/var/lib/divvy/lock")); owner != "divvy 750\ndivvy 640" {
		t.Errorf("storage belongs to %s", owner)
	}
	r.run("dpkg", "--remove", "divvy")
	left := r.run("sh", "-c", "ls /etc/divvy /var/lib/divvy; ls /usr/bin/divvy 2>&1 || true")
	if !strings.Contains(left, "config.alloy") || !strings.Contains(left, "lock") || !strings.Contains(left, "No such file") {
		t.Errorf("after removing there are: %s", left)
	}
	r.run("dpkg", "--purge", "divvy")
	if left := r.run("sh", "-c", "ls -d /etc/divvy /var/lib/divvy /etc/default/divvy 2>/dev/null; getent passwd divvy; getent group divvy; true"); left != "" {
		t.Errorf("after purging there are: %s", left)
	}
}

// If divvy's user cannot write to the storage path, the service fails and logs the reason.
func TestDebianPackageWithUnwritableStorage(t *testing.T) {
	t.Parallel()
	r := newDebian(t)
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	r.installPackage(*debPackage)
	r.run("chown", "--recursive", "root:root", "/var/lib/divvy")
	r.run("chmod", "755", "/var/lib/divvy") // the working directory
	d := &divvy{fx: fx, dir: t.TempDir(), addr: fx.host + ":22345"}
	d.spawn(r.readUnitCommand())
	if code := d.awaitExit(10 * time.Second); code != 1 {
		t.Errorf("exit code %d", code)
	}
	if log := d.readLogTail(); !strings.Contains(log, "/var/lib/divvy") || !strings.Contains(log, "permission denied") || !strings.Contains(log, "--storage.path") {
		t.Errorf("unexpected log: %s", log)
	}
}
