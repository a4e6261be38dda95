// Package memory helps with large allocations. [Fits] checks in advance whether an allocation can
// succeed, because a Go program that runs out of memory crashes with a stack trace or is killed
// silently by Linux. Memory limits are detected only on Linux. The package also pools large buffers
// ([Buffer]), tunes the garbage collector ([PaceGC]) and parses sizes ([ParseSize]).
package memory

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"strconv"
	"strings"
)

// smallBytes is the size up to which Fits assumes that an allocation succeeds, without reading the
// system's limits.
const smallBytes = 64 << 20

// Fits reports whether the process can allocate the given number of additional bytes, and returns
// the maximum that it can allocate. It ignores memory that other programs use.
func Fits(bytes int64) (ok bool, limit int64) {
	if bytes <= smallBytes {
		return true, math.MaxInt64
	}
	if limit = headroom(os.DirFS("/")); bytes <= limit {
		return true, limit
	}
	// The operating system counts the free parts of Go's heap as used, although Go can reuse them.
	// Collect garbage, and then add the free heap memory to the limit.
	runtime.GC()
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	limit = min(max(limit, 0)+int64(heap.HeapIdle), total(os.DirFS("/")))
	return bytes <= limit, limit
}

// Available returns the memory of the machine or container, excluding swap. If the process has less
// unused address space than that, it returns the unused address space instead. The second result is
// false if the system reports no limit.
func Available() (bytes int64, known bool) {
	root := os.DirFS("/")
	bytes = min(physical(root), headroom(root))
	return bytes, bytes < unlimited/2
}

// headroom returns the total memory or the unused address space (ulimit -v), whichever is smaller.
func headroom(root fs.FS) int64 {
	addresses := readNumber(root, "proc/self/limits", "Max address space", unlimited)
	return min(total(root), addresses-readNumber(root, "proc/self/status", "VmSize:", 0)<<10)
}

// total returns the memory of the machine or container, including swap.
func total(root fs.FS) int64 {
	return physical(root) + readNumber(root, "proc/meminfo", "SwapTotal:", 0)<<10
}

// physical returns the minimum of the machine's memory and the memory limits of the process's
// cgroup and its ancestors. A container sees its own cgroup as the root, while a system service's
// cgroup is nested below the root.
func physical(root fs.FS) int64 {
	lowest := min(readNumber(root, "proc/meminfo", "MemTotal:", unlimited>>10)<<10,
		readNumber(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "", unlimited))
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // on error, only the root cgroup is checked
	_, group, _ := strings.Cut(string(groups), "0::")
	group, _, _ = strings.Cut(group, "\n")
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		lowest = min(lowest, readNumber(root, path.Join("sys/fs/cgroup", group, "memory.max"), "",
			unlimited))
		if group == "/" {
			return lowest
		}
	}
}

const unlimited = 1 << 60

// readNumber returns the number that follows key in a file, or fallback if there is none.
func readNumber(root fs.FS, file, key string, fallback int64) int64 {
	// The files exist only on Linux. On other systems b is empty, so the fallback is returned.
	b, _ := fs.ReadFile(root, file)
	_, rest, _ := strings.Cut(string(b), key)
	if words := strings.Fields(rest); len(words) > 0 {
		if n, err := strconv.ParseInt(words[0], 10, 64); err == nil {
			return n
		}
	}
	return fallback
}
