package node

import "strings"

// listCgroups returns the directories of this process's control group and of its ancestors, in version 2 and for
// a controller of version 1.
func listCgroups(read func(name string) ([]byte, error), controller string) (dirs []string) {
	membership, _ := read("/proc/self/cgroup") // other systems have no such file
	for line := range strings.Lines(string(membership)) {
		// hierarchy-ID:controllers:path, with no controllers in version 2.
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(part) != 3:
		case part[1] == "":
			dirs = appendAncestors(dirs, "/sys/fs/cgroup", part[2])
		case strings.Contains(","+part[1]+",", ","+controller+","):
			dirs = appendAncestors(dirs, "/sys/fs/cgroup/"+controller, part[2])
		}
	}
	return dirs
}

// appendAncestors appends root+path and every directory above it up to root.
func appendAncestors(dirs []string, root, path string) []string {
	for path = strings.TrimSuffix(path, "/"); path != ""; path = path[:strings.LastIndex(path, "/")] {
		dirs = append(dirs, root+path)
	}
	return append(dirs, root)
}
