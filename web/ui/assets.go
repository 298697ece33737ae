package ui

import (
	"embed"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"io/fs"
	"net/http"
	"path"
)

// templates holds the layout, its parts and a file for each page.
//
//go:embed *.html
var templates embed.FS

// assets holds the scripts, styles and images.
//
//go:embed assets
var assets embed.FS

// An assetServer serves the assets below a path that contains a hash of all of them. Browsers can
// therefore cache them indefinitely, and scripts can import each other by relative paths.
type assetServer struct {
	base   string // URL path of the directory, including the prefix and the hash
	server http.Handler
}

// newAssetServer returns a server for the assets below prefix.
func newAssetServer(prefix string) assetServer {
	base := prefix + "/assets/" + hashFiles(assets)
	root, err := fs.Sub(assets, "assets")
	if err != nil {
		panic(fmt.Sprintf("BUG: no assets: %s", err))
	}
	return assetServer{base, http.StripPrefix(base, http.FileServerFS(root))}
}

// url returns the URL path of an asset.
func (s assetServer) url(name string) string { return path.Join(s.base, name) }

// ServeHTTP serves an asset.
func (s assetServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	s.server.ServeHTTP(w, r)
}

// hashFiles returns a short hash of the names and contents of all files in fsys.
func hashFiles(fsys fs.FS) string {
	sum := fnv.New64a()
	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}

		text, err := fs.ReadFile(fsys, name)
		fmt.Fprintf(sum, "%s %d %s", name, len(text), text)
		return err
	})
	if err != nil {
		panic(fmt.Sprintf("BUG: read assets: %s", err))
	}
	return hex.EncodeToString(sum.Sum(nil))
}
