package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// extensionFiles are the extension's own files, except for package.json.
var extensionFiles = []string{"extension.js", "language-configuration.json"}

// vsixManifest has places for the name, version, publisher and description, and for the versions of
// VS Code.
const vsixManifest = `<?xml version="1.0" encoding="utf-8"?>
<PackageManifest Version="2.0.0" xmlns="http://schemas.microsoft.com/developer/vsx-schema/2011">
  <Metadata>
    <Identity Language="en-US" Id="%[1]s" Version="%[2]s" Publisher="%[3]s"/>
    <DisplayName>%[1]s</DisplayName>
    <Description>%[4]s</Description>
    <License>extension/LICENSE.txt</License>
    <Properties>
      <Property Id="Microsoft.VisualStudio.Code.Engine" Value="%[5]s"/>
    </Properties>
  </Metadata>
  <Installation>
    <InstallationTarget Id="Microsoft.VisualStudio.Code"/>
  </Installation>
  <Dependencies/>
  <Assets>
    <Asset Type="Microsoft.VisualStudio.Code.Manifest" Path="extension/package.json" Addressable="true"/>
  </Assets>
</PackageManifest>
`

const vsixContentTypes = `<?xml version="1.0" encoding="utf-8"?>
<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types">
  <Default Extension=".js" ContentType="application/javascript"/>
  <Default Extension=".json" ContentType="application/json"/>
  <Default Extension=".md" ContentType="text/markdown"/>
  <Default Extension=".txt" ContentType="text/plain"/>
  <Default Extension=".vsixmanifest" ContentType="text/xml"/>
</Types>
`

// writeExtension writes divvy-VERSION.vsix, the extension for VS Code. It is a zip archive:
//
//	[Content_Types].xml
//	extension.vsixmanifest
//	extension/               package.json, the code and divvy's licence
//	extension/node_modules/  the dependencies, each with its licence
func (r *Release) writeExtension() error {
	files, err := describeExtension(r.Extension, r.imageTag())
	if err != nil {
		return err
	}

	files = append(files, File{Path: "extension/LICENSE.txt", Source: filepath.Join(r.Source, "LICENSE")})
	for _, name := range extensionFiles {
		files = append(files, File{Path: "extension/" + name, Source: filepath.Join(r.Extension, name)})
	}

	dependencies, err := listDependencyFiles(r.Extension)
	if err != nil {
		return err
	}
	files = append(files, dependencies...)

	return writeZip(filepath.Join(r.Out, "divvy-"+r.imageTag()+".vsix"), files, r.Time)
}

// describeExtension returns the package.json of dir with another version, and the archive's metadata.
func describeExtension(dir, version string) ([]File, error) {
	var fields map[string]any
	if err := readJSON(filepath.Join(dir, "package.json"), &fields); err != nil {
		return nil, err
	}

	fields["version"] = version
	versioned, err := json.MarshalIndent(fields, "", "  ")
	if err != nil {
		return nil, err
	}

	engines, _ := fields["engines"].(map[string]any)
	values := []any{fields["name"], version, fields["publisher"], fields["description"], engines["vscode"]}
	for i, value := range values {
		values[i] = html.EscapeString(fmt.Sprint(value))
	}

	return []File{
		{Path: "[Content_Types].xml", Text: vsixContentTypes},
		{Path: "extension.vsixmanifest", Text: fmt.Sprintf(vsixManifest, values...)},
		{Path: "extension/package.json", Text: string(versioned) + "\n"},
	}, nil
}

// listDependencyFiles returns the files of the packages in the lock file of dir. A package without
// the text of an allowed licence is an error.
func listDependencyFiles(dir string) ([]File, error) {
	var lock struct {
		Packages map[string]struct{ License string } // by directory
	}
	if err := readJSON(filepath.Join(dir, "package-lock.json"), &lock); err != nil {
		return nil, err
	}
	delete(lock.Packages, "") // the extension itself

	var files []File
	for _, name := range slices.Sorted(maps.Keys(lock.Packages)) {
		top := "extension/" + name
		installed, err := listFiles(filepath.Join(dir, name), top)
		if err != nil {
			return nil, fmt.Errorf("%w; run npm ci in %s", err, dir)
		}

		hasText := slices.ContainsFunc(installed, func(f File) bool {
			return path.Dir(f.Path) == top && licenceName.MatchString(path.Base(f.Path))
		})
		if !hasText || !allowedLicences[lock.Packages[name].License] {
			return nil, fmt.Errorf("no licence that is allowed covers %s", name)
		}

		// A nested package has its own entry in the lock file.
		files = append(files, slices.DeleteFunc(installed, func(f File) bool {
			isForDevelopers := strings.HasSuffix(f.Path, ".ts") || strings.HasSuffix(f.Path, ".map")
			return isForDevelopers || strings.HasPrefix(f.Path, top+"/node_modules/")
		})...)
	}
	return files, nil
}

func readJSON(name string, value any) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("decode %s: %w", name, err)
	}
	return nil
}

// writeZip creates a zip archive of regular files, sorted by path.
func writeZip(name string, files []File, at time.Time) error {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })

	var archive bytes.Buffer
	zw := zip.NewWriter(&archive)
	for _, f := range files {
		if err := writeZipEntry(zw, f, at); err != nil {
			return fmt.Errorf("pack %s: %w", f.Path, err)
		}
	}
	if err := zw.Close(); err != nil {
		return err
	}

	return os.WriteFile(name, archive.Bytes(), 0o644)
}

func writeZipEntry(zw *zip.Writer, f File, at time.Time) error {
	header := &zip.FileHeader{Name: f.Path, Method: zip.Deflate, Modified: at}
	header.SetMode(os.FileMode(f.mode()))
	w, err := zw.CreateHeader(header)
	if err != nil {
		return err
	}

	content := []byte(f.Text)
	if f.Source != "" {
		content, err = os.ReadFile(f.Source)
		if err != nil {
			return err
		}
	}

	_, err = w.Write(content)
	return err
}
