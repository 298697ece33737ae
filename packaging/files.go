package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A File is one file, directory or link of an installed system.
type File struct {
	Path   string      // installed path; a directory ends in /
	Source string      // local file with the content
	Text   string      // content, if Source is empty
	Link   string      // target, if it is a symbolic link
	Mode   os.FileMode // 0: 0644, and 0755 for a directory
	Owner  int         // its user and group
}

// mode returns the permissions of f, with the sticky bit as in a file's header.
func (f File) mode() int64 {
	switch {
	case f.Mode != 0:
		return int64(f.Mode)
	case strings.HasSuffix(f.Path, "/") || f.Link != "":
		return 0o755
	default:
		return 0o644
	}
}

// listFiles returns the files below dir, with paths below prefix. It omits hidden files, and
// follows symbolic links, whose targets lie outside the archive.
func listFiles(dir, prefix string) ([]File, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var files []File
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}

		f := File{Path: prefix + "/" + entry.Name(), Source: filepath.Join(dir, entry.Name())}
		info, err := os.Stat(f.Source)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, f)
			continue
		}

		below, err := listFiles(f.Source, f.Path)
		if err != nil {
			return nil, err
		}
		files = append(files, below...)
	}
	return files, nil
}

// writeTar writes files and their parent directories, sorted by path.
func writeTar(w io.Writer, files []File, at time.Time) error {
	files = slices.Clone(files)
	named := map[string]bool{}
	for _, f := range files {
		named[f.Path] = true
	}
	for _, f := range slices.Clone(files) {
		for dir := path.Dir(strings.TrimSuffix(f.Path, "/")); dir != "/" && dir != "."; dir = path.Dir(dir) {
			if !named[dir+"/"] {
				named[dir+"/"] = true
				files = append(files, File{Path: dir + "/"})
			}
		}
	}
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	tw := tar.NewWriter(w)
	for _, f := range files {
		if err := writeEntry(tw, f, at); err != nil {
			return fmt.Errorf("pack %s: %w", f.Path, err)
		}
	}
	return tw.Close()
}

// writeEntry writes one file.
func writeEntry(tw *tar.Writer, f File, at time.Time) error {
	h := &tar.Header{
		Typeflag: tar.TypeReg,
		Name:     strings.TrimPrefix(f.Path, "/"),
		Mode:     f.mode(),
		Uid:      f.Owner,
		Gid:      f.Owner,
		ModTime:  at,
		Size:     int64(len(f.Text)),
	}
	content := io.Reader(strings.NewReader(f.Text))
	switch {
	case strings.HasSuffix(f.Path, "/"):
		h.Typeflag = tar.TypeDir
	case f.Link != "":
		h.Typeflag, h.Linkname = tar.TypeSymlink, f.Link
	case f.Source != "":
		file, err := os.Open(f.Source)
		if err != nil {
			return err
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		h.Size, content = info.Size(), file
	}
	if err := tw.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.Copy(tw, content)
	return err
}

func goRoot() (string, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	return strings.TrimSpace(string(root)), err
}

// compressFile writes path.gz beside path.
func compressFile(path string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	return writeCompressed(path+".gz", func(w io.Writer) error {
		_, err := io.Copy(w, in)
		return err
	})
}

// writeCompressed creates a gzip file with the output of write.
func writeCompressed(name string, write func(io.Writer) error) error {
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	zip := gzip.NewWriter(out) // has neither a name nor a time
	return errors.Join(write(zip), zip.Close(), out.Close())
}

// writeArchive writes divvy-VERSION-OS-ARCH.tar.gz, with the binary and its documentation in one
// directory.
func (r *Release) writeArchive(b Binary) error {
	top := r.nameFiles(b)
	files := []File{{Path: top + "/divvy", Source: b.Path, Mode: 0o755}}
	for _, f := range r.common {
		f.Path = strings.TrimPrefix(f.Path, "/usr/")
		if strings.HasPrefix(f.Path, "share/doc/") {
			f.Path = path.Base(f.Path)
		}
		f.Path = top + "/" + f.Path
		files = append(files, f)
	}
	return writeCompressed(filepath.Join(r.Out, top+".tar.gz"), func(w io.Writer) error {
		return writeTar(w, files, r.Time)
	})
}
