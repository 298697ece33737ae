package node

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// An addressRange is a part of the address space, without its end.
type addressRange struct{ start, end uintptr }

// unmapProgramPages removes the pages of the binary from the resident memory. They stay in the page cache,
// from which the kernel maps them again at their next use.
func unmapProgramPages() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return err
	}

	for _, r := range findCleanMappings(string(smaps), program) {
		r.splitFolios()
		if err := r.advise(unix.MADV_DONTNEED); err != nil {
			return err
		}
	}
	return nil
}

// splitFolios asks the kernel to cache the pages of r separately. It may cache a file in folios of up to 2 MiB,
// and map a whole folio when one byte is used, so that most of the binary would return at once. Advice about a
// part of a folio splits it, unless another process maps it too.
func (r addressRange) splitFolios() {
	const step = 128 << 10 // smaller folios make no difference, because a fault maps 64 KiB anyway

	for start := r.start; start < r.end; start += step {
		page := addressRange{start, start + uintptr(os.Getpagesize())}
		_ = page.advise(unix.MADV_COLD) // kernels without this advice have no large folios either
	}
}

func (r addressRange) advise(advice uintptr) error {
	if _, _, errno := unix.Syscall(unix.SYS_MADVISE, r.start, r.end-r.start, advice); errno != 0 {
		return os.NewSyscallError("madvise", errno)
	}
	return nil
}

// findCleanMappings returns the read-only mappings of a file in the text of /proc/PID/smaps. It leaves out
// those with modified pages, whose changes would be lost: the relocated pointers of a position-independent
// binary, and the breakpoints of debuggers and tracers.
func findCleanMappings(smaps, file string) (clean []addressRange) {
	var current addressRange
	isClean := false
	for line := range strings.Lines(smaps) {
		key, value, _ := strings.Cut(line, " ")
		switch {
		case !strings.HasSuffix(key, ":"): // the first line of a mapping
			_, err := fmt.Sscanf(key, "%x-%x", &current.start, &current.end)
			isClean = err == nil && strings.HasPrefix(value, "r-") && strings.HasSuffix(value, " "+file+"\n")
		case key == "Anonymous:", key == "Swap:":
			isClean = isClean && strings.TrimSpace(value) == "0 kB"
		case key == "VmFlags:" && isClean: // the last line
			clean = append(clean, current)
		}
	}
	return clean
}
