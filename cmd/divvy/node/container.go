package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// isInPod reports whether this process runs in a Kubernetes pod.
func isInPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// isInContainer reports whether this process runs in a pod or a container of Docker or Podman.
func isInContainer() bool {
	exists := func(name string) bool {
		_, err := os.Stat(name)
		return err == nil
	}
	return isInPod() || exists("/.dockerenv") || exists("/run/.containerenv")
}

// warnOfContainerLayer logs a warning if the storage path is lost with the container.
func warnOfContainerLayer(log *slog.Logger, storagePath string) {
	mountInfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || !isInContainer() {
		return
	}

	dir, err := filepath.Abs(storagePath)
	if err != nil {
		return
	}
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return // lockStorage has reported it
	}

	if isLostWithContainer(string(mountInfo), dir) {
		log.Warn("storage path is on the container's own layer, so unsent data and read positions are lost "+
			"when the container is replaced, as after a crash in Kubernetes; mount a volume there", "path", dir)
	}
}

// mountEscapes decodes a path in /proc/self/mountinfo.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// imageVolumeRoot is a part of the directory that containerd mounts for a VOLUME of the image. Each
// restart of a container gets an empty one.
const imageVolumeRoot = "/io.containerd.grpc.v1.cri/containers/"

// isLostWithContainer reports whether dir is on a root file system that is an overlay, or on a volume
// that belongs to one container. mountInfo is the content of /proc/self/mountinfo.
func isLostWithContainer(mountInfo, dir string) bool {
	const rootField, mountPointField = 3, 4

	isLost := false
	deepest := ""
	for line := range strings.Lines(mountInfo) {
		fields := strings.Fields(line)
		typeField := slices.Index(fields, "-") + 1
		if typeField <= mountPointField || typeField == len(fields) {
			continue
		}

		prefix := strings.TrimSuffix(mountEscapes.Replace(fields[mountPointField]), "/") + "/"
		if !strings.HasPrefix(dir+"/", prefix) || len(prefix) < len(deepest) {
			continue
		}

		deepest = prefix
		if prefix == "/" {
			isLost = strings.Contains(fields[typeField], "overlay")
		} else {
			isLost = strings.Contains(fields[rootField], imageVolumeRoot)
		}
	}
	return isLost
}
