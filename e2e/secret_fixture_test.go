package e2e

import (
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	firstSecret  = "first-secret-of-this-cluster"
	secondSecret = "second-secret-of-this-cluster"

	// openGossip is the content of the file while nodes of Alloy are members.
	openGossip = "none\naccept: " + firstSecret
)

// replaceFile replaces a file beside the configuration at once, as Kubernetes does.
func (d *divvy) replaceFile(name, content string) {
	d.fx.t.Helper()
	if err := atomicfile.WriteUnsynced(vfs.OS(), d.path(name), []byte(content)); err != nil {
		d.fx.t.Fatal(err)
	}
}

// setSecret writes the file with the secrets, and adds its flag for the next start.
func (d *divvy) setSecret(content string) {
	d.replaceFile("secret", content)
	if flag := "--cluster.secret-file=" + d.path("secret"); !slices.Contains(d.args, flag) {
		d.args = append(d.args, flag)
	}
}

// removeSecret removes the flag of setSecret.
func (d *divvy) removeSecret() {
	d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--cluster.secret-file=") })
}
