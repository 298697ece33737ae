// Packaging turns built divvy binaries into release files: archives, Debian and Red Hat packages, a
// container image, the Helm chart, the extension for VS Code, software bills of materials, licences
// and checksums. make release runs it.
//
//	packaging -version v1.2.3 -time 1800000000 -source .. -out ../dist linux/amd64=divvy …
//
// The output is reproducible: all files have the time of the commit, and none depends on the build
// machine.
package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A Release holds the settings that all files of one version share.
type Release struct {
	Version string    // such as v1.2.3
	Time    time.Time // of the commit
	Source  string    // the directory of divvy's own module
	Out     string    // where files are written; made if missing
	Native  string    // a divvy that runs here, which writes manuals and completions

	// Extension is the directory of the extension for VS Code, after npm ci. If it is empty, the
	// release has no extension.
	Extension string

	// Repository is where the image will be published. If it is empty, the chart keeps its default.
	Repository string

	common []File // manuals, completions and licences
}

// A Binary is divvy for one platform.
type Binary struct {
	OS, Arch string
	Path     string
	Tags     string // build tags, set for the full variant
	IsSlim   bool
	info     *buildinfo.BuildInfo
}

// nameFiles returns the name of a binary's archive and SBOM, without the extension.
func (r *Release) nameFiles(b Binary) string {
	variant := "divvy"
	if b.Tags != "" {
		variant = "divvy-full"
	}
	if b.IsSlim {
		variant = "divvy-slim"
	}
	return fmt.Sprintf("%s-%s-%s-%s", variant, strings.TrimPrefix(r.Version, "v"), b.OS, b.Arch)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "packaging:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	var r Release
	var seconds int64
	fs := flag.NewFlagSet("packaging", flag.ContinueOnError)
	fs.StringVar(&r.Version, "version", "v0.0.0", "`version` of the binaries")
	fs.Int64Var(&seconds, "time", 0, "`seconds` since 1970 that all files get as their time")
	fs.StringVar(&r.Source, "source", "..", "`directory` of divvy's module")
	fs.StringVar(&r.Out, "out", "dist", "`directory` to write into")
	fs.StringVar(&r.Native, "native", "../divvy", "a `divvy` that runs on this machine")
	fs.StringVar(&r.Extension, "extension", "", "`directory` of the extension for VS Code, after npm ci")
	fs.StringVar(&r.Repository, "repository", "", "`repository` of the image; empty: "+imageRepository)
	if err := fs.Parse(args); err != nil {
		return err
	}
	r.Time = time.Unix(seconds, 0).UTC()
	var binaries []Binary
	for _, arg := range fs.Args() {
		b, err := openBinary(arg)
		if err != nil {
			return err
		}
		binaries = append(binaries, b)
	}
	return r.Pack(binaries)
}

// openBinary parses an argument such as linux/amd64=PATH, and checks the platform of the binary.
func openBinary(arg string) (Binary, error) {
	platform, path, ok := strings.Cut(arg, "=")
	system, arch, split := strings.Cut(platform, "/")
	if !ok || !split {
		return Binary{}, fmt.Errorf("%q is not OS/ARCH=PATH", arg)
	}
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return Binary{}, err
	}
	b := Binary{OS: system, Arch: arch, Path: path, IsSlim: strings.HasSuffix(info.Path, "/divvy-slim"), info: info}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			b.Tags = s.Value
		}
		if (s.Key == "GOOS" && s.Value != system) || (s.Key == "GOARCH" && s.Value != arch) {
			return Binary{}, fmt.Errorf("%s is not for %s: %s=%s", path, platform, s.Key, s.Value)
		}
	}
	return b, nil
}

// Pack writes all release files for the given binaries. The packages and the image have the first
// binary of their platform.
func (r *Release) Pack(binaries []Binary) error {
	if len(binaries) == 0 {
		return errors.New("no binary is named")
	}
	if err := os.MkdirAll(r.Out, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "packaging-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if r.common, err = r.generateDocs(work, binaries); err != nil {
		return err
	}
	var linux []Binary
	for _, b := range binaries {
		if err := errors.Join(r.writeArchive(b), r.writeSBOM(b)); err != nil {
			return err
		}
		isSecondVariant := slices.ContainsFunc(linux, func(other Binary) bool { return other.Arch == b.Arch })
		if b.OS != "linux" || isSecondVariant {
			continue
		}
		linux = append(linux, b)
		if err := r.writePackages(b); err != nil {
			return err
		}
	}
	if len(linux) > 0 {
		if err := r.writeImage(linux, work); err != nil {
			return err
		}
	}
	if err := r.writeChart(); err != nil {
		return fmt.Errorf("pack the chart: %w", err)
	}
	if r.Extension != "" {
		if err := r.writeExtension(); err != nil {
			return fmt.Errorf("pack the extension for VS Code: %w", err)
		}
	}
	return r.writeSums()
}

// shells lists the completion path of each shell, which is the same in deb and rpm packages.
var shells = []struct{ name, path string }{
	{"bash", "/usr/share/bash-completion/completions/divvy"},
	{"fish", "/usr/share/fish/vendor_completions.d/divvy.fish"},
	{"zsh", "/usr/share/zsh/site-functions/_divvy"},
}

// generateDocs creates the manual pages, completions and licences in work.
func (r *Release) generateDocs(work string, binaries []Binary) ([]File, error) {
	pages := filepath.Join(work, "man")
	if err := os.Mkdir(pages, 0o755); err != nil {
		return nil, err
	}
	if _, err := r.runDivvy("man", pages); err != nil {
		return nil, fmt.Errorf("write manuals: %w", err)
	}
	made, err := os.ReadDir(pages)
	if err != nil {
		return nil, err
	}
	var list []File
	for _, page := range made {
		path := filepath.Join(pages, page.Name())
		if err := compressFile(path); err != nil {
			return nil, err
		}
		list = append(list, File{Path: "/usr/share/man/man1/" + page.Name() + ".gz", Source: path + ".gz"})
	}
	for _, shell := range shells {
		script, err := r.runDivvy("completion", shell.name)
		if err != nil {
			return nil, fmt.Errorf("write completion of %s: %w", shell.name, err)
		}
		path := filepath.Join(work, "completion."+shell.name)
		if err := os.WriteFile(path, script, 0o644); err != nil {
			return nil, err
		}
		list = append(list, File{Path: shell.path, Source: path})
	}
	licences := filepath.Join(work, "THIRD-PARTY-LICENSES")
	if err := writeLicences(r.Source, licences, binaries); err != nil {
		return nil, err
	}
	return append(list,
		File{Path: "/usr/share/doc/divvy/CHANGELOG.md", Source: filepath.Join(r.Source, "CHANGELOG.md")},
		File{Path: "/usr/share/doc/divvy/LICENSE", Source: filepath.Join(r.Source, "LICENSE")},
		File{Path: "/usr/share/doc/divvy/SECURITY.md", Source: filepath.Join(r.Source, "SECURITY.md")},
		File{Path: "/usr/share/doc/divvy/THIRD-PARTY-LICENSES.gz", Source: licences + ".gz"},
	), nil
}

// runDivvy returns the output of the native binary. The environment is cleared, since variables
// change the defaults that it shows.
func (r *Release) runDivvy(args ...string) ([]byte, error) {
	path, err := filepath.Abs(r.Native)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(path, args...)
	cmd.Env = []string{"HOME=/"}
	return cmd.Output()
}

// writeSums writes SHA256SUMS of all files in r.Out, as sha256sum --check reads them.
func (r *Release) writeSums() error {
	const name = "SHA256SUMS"
	entries, err := os.ReadDir(r.Out) // sorted
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, entry := range entries {
		if entry.Name() == name || entry.IsDir() {
			continue
		}
		sum, err := hashFile(filepath.Join(r.Out, entry.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sum, entry.Name())
	}
	return os.WriteFile(filepath.Join(r.Out, name), []byte(sums.String()), 0o644)
}

// hashFile returns the SHA-256 sum of a file.
func hashFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}
