package writer

import (
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// ListStored returns the files and directories of each endpoint in the directory of a Set, by the
// endpoint's key. The paths are relative to dir.
func ListStored(dir string) map[string][]string {
	stored := map[string][]string{}
	for _, prefix := range []string{"", tenantsPrefix} {
		root := path.Join(dir, prefix)
		entries, _ := os.ReadDir(root) // without the directory there are none

		for _, entry := range entries {
			key, err := url.PathUnescape(findMainDir(root, entry.Name()))
			if err == nil && key != "" && entry.Name() != tenantsDir {
				stored[key] = append(stored[key], prefix+entry.Name())
			}
		}
	}
	return stored
}

// findMainDir returns the name of the main queue's directory to which an entry of root belongs.
func findMainDir(root, entry string) string {
	stem, _, _ := strings.Cut(entry, ".")
	mainDir, _, hasInfix := strings.CutLast(stem, guestInfix)
	if !hasInfix {
		return stem
	}

	// The name of an endpoint may contain the infix too, so the marker decides.
	for _, id := range listGuestIDs(vfs.OS(), path.Join(root, mainDir)) {
		if stem == mainDir+guestInfix+escapeName(id) {
			return mainDir
		}
	}
	return stem
}

// listGuestIDs returns the IDs of the guest queues that belong to a main queue.
func listGuestIDs(disk vfs.FS, mainDir string) (ids []string) {
	names, _ := disk.List(mainDir + guestsSuffix) // without the directory there are none
	for _, name := range names {
		if id, _, ok := parseGuestMarker(name); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// InspectFile returns the undelivered records in a file outside the queues of an endpoint. It returns
// false unless the file is a marker or a readable held file.
func InspectFile(name string) (recs []queue.Record, ok bool) {
	switch path.Ext(name) {
	case tenantSuffix, guestSuffix:
		return nil, true
	case heldSuffix:
		recs, err := readHeld(vfs.OS(), name)
		return recs, err == nil
	}
	return nil, false
}
