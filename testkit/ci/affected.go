package ci

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// A Package is a package of the module. Packages are named by their directory, relative to the root
// of the module.
type Package struct {
	Imports     []string // of its code
	TestImports []string // of its tests
}

// FindAffected returns the packages that contain the changed files, and the packages that import
// them directly or indirectly, the nearest first. A file belongs to the package in the nearest
// directory above it. A change of go.mod or go.sum changes every package.
func FindAffected(packages map[string]Package, files []string) (changed, importers []string) {
	all := slices.Sorted(maps.Keys(packages))
	if slices.Contains(files, "go.mod") || slices.Contains(files, "go.sum") {
		return all, nil
	}

	distance := map[string]int{} // of packages whose code is affected, and not only their tests
	for _, file := range files {
		if dir := path.Dir(file); strings.HasSuffix(file, ".go") && !slices.Contains(all, dir) {
			distance[dir] = 0 // a deleted package can still have importers
		}

		dir := findPackage(packages, file)
		if dir == "" {
			continue
		}
		changed = append(changed, dir)
		if !strings.HasSuffix(file, "_test.go") && !strings.Contains(file, "/testdata/") {
			distance[dir] = 0
		}
	}

	slices.Sort(changed)
	changed = slices.Compact(changed)

	for queue := slices.Sorted(maps.Keys(distance)); len(queue) > 0; queue = queue[1:] {
		for _, dir := range all {
			if _, seen := distance[dir]; !seen && slices.Contains(packages[dir].Imports, queue[0]) {
				distance[dir] = distance[queue[0]] + 1
				queue = append(queue, dir)
			}
		}
	}

	nearest := map[string]int{} // the distance of the nearest import, of code or tests
	for _, dir := range all {
		for _, imported := range slices.Concat(packages[dir].Imports, packages[dir].TestImports) {
			d, affected := distance[imported]
			old, seen := nearest[dir]
			isNearer := !seen || d < old
			if affected && isNearer && !slices.Contains(changed, dir) {
				nearest[dir] = d
			}
		}
	}

	return changed, slices.SortedFunc(maps.Keys(nearest), func(a, b string) int {
		return cmp.Or(cmp.Compare(nearest[a], nearest[b]), cmp.Compare(a, b))
	})
}

// findPackage returns the package that a file belongs to, or "".
func findPackage(packages map[string]Package, file string) string {
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if _, ok := packages[dir]; ok {
			return dir
		}
	}
	return ""
}
