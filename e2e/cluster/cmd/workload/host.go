package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// containerIDLength is the number of hexadecimal digits of a container's ID.
const containerIDLength = 64

// killContainer kills the processes whose cgroup is named after a container. The pod needs hostPID.
func killContainer(args []string) error {
	if len(args) != 1 || len(args[0]) != containerIDLength {
		return errors.New("usage: workload kill ID, with the whole ID of a container")
	}

	pids, err := findProcesses(args[0])
	if err != nil {
		return err
	}
	if len(pids) == 0 {
		return fmt.Errorf("find container %s: it has no process on this node", args[0])
	}

	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			return fmt.Errorf("kill process %d: %w", pid, err)
		}
	}

	fmt.Println(time.Now().Format(time.RFC3339Nano))
	return nil
}

func findProcesses(containerID string) (pids []int, err error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("list the processes: %w", err)
	}

	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}

		// The file is missing if the process has just ended.
		cgroups, _ := os.ReadFile(filepath.Join("/proc", entry.Name(), "cgroup"))
		if strings.Contains(string(cgroups), containerID) {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// clearDirectory removes the content of a directory, which may be a mount point.
func clearDirectory(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: workload clear DIR")
	}

	entries, err := os.ReadDir(args[0])
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if err := os.RemoveAll(filepath.Join(args[0], entry.Name())); err != nil {
			return err
		}
	}
	return nil
}
