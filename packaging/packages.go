package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// writePackages writes the .deb and the .rpm of b.
func (r *Release) writePackages(b Binary) error {
	for _, format := range []string{"deb", "rpm"} {
		if err := r.writePackage(b, format); err != nil {
			return fmt.Errorf("make the .%s for %s: %w", format, b.Arch, err)
		}
	}
	return nil
}

func (r *Release) writePackage(b Binary, format string) error {
	info := nfpm.WithDefaults(r.describePackage(b, format))
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}

	// GitHub would rename a file with the tilde of a release candidate, which SHA256SUMS then lacks.
	name := strings.ReplaceAll(packager.ConventionalFileName(info), "~", ".")
	out, err := os.Create(filepath.Join(r.Out, name))
	if err != nil {
		return err
	}
	return errors.Join(packager.Package(info, out), out.Close())
}

// describePackage returns the package description for nfpm. The configuration may hold passwords,
// so only root and divvy can read it.
func (r *Release) describePackage(b Binary, format string) *nfpm.Info {
	newEntry := func(path, kind, owner, group string, mode os.FileMode) *files.Content {
		return &files.Content{Destination: path, Type: kind, FileInfo: &files.ContentFileInfo{Owner: owner, Group: group, Mode: mode, MTime: r.Time}}
	}
	newFile := func(path, source, kind string, mode os.FileMode, group string) *files.Content {
		c := newEntry(path, kind, "root", group, mode)
		c.Source = source
		return c
	}
	settings := "/etc/default/divvy"
	if format == "rpm" {
		settings = "/etc/sysconfig/divvy"
	}
	contents := files.Contents{
		newFile("/usr/bin/divvy", b.Path, files.TypeFile, 0o755, "root"),
		newFile("/usr/lib/systemd/system/divvy.service", "linux/divvy.service", files.TypeFile, 0o644, "root"),
		newFile(settings, "linux/environment", files.TypeConfigNoReplace, 0o644, "root"),
		newFile("/etc/divvy/config.alloy", "linux/config.alloy", files.TypeConfigNoReplace, 0o640, "divvy"),
		newEntry("/etc/divvy", files.TypeDir, "root", "divvy", 0o750),
		newEntry("/var/lib/divvy", files.TypeDir, "divvy", "divvy", 0o750),
	}
	for _, f := range r.common {
		contents = append(contents, newFile(f.Path, f.Source, files.TypeFile, 0o644, "root"))
	}
	info := &nfpm.Info{
		Name:        "divvy",
		Arch:        b.Arch,
		Platform:    "linux",
		Version:     r.Version,
		Section:     "net",
		Priority:    "optional",
		Maintainer:  "The divvy project (https://github.com/divvy-collector/divvy/issues)",
		Description: "Telemetry collector whose nodes share their targets\nScrapes metrics and profiles, reads logs and sends them on. It loads the\nconfigurations of Grafana Alloy.",
		Homepage:    "https://github.com/divvy-collector/divvy",
		License:     "Apache-2.0",
		MTime:       r.Time,
	}
	info.Contents = contents
	info.Recommends = []string{"ca-certificates"}
	info.Scripts = nfpm.Scripts{
		PreInstall:  "linux/preinstall.sh",
		PostInstall: "linux/postinstall.sh",
		PreRemove:   "linux/preremove.sh",
		PostRemove:  "linux/postremove.sh",
	}
	if format == "rpm" {
		info.Depends = []string{"/usr/sbin/useradd"} // whose package has different names; Debian always has it
	}
	info.RPM.BuildHost = "localhost" // fixed, for reproducible builds
	info.RPM.Summary = "Telemetry collector whose nodes share their targets"
	info.RPM.Group = "Applications/System"
	return info
}
