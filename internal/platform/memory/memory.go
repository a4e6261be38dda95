// Package memory says whether a large allocation can succeed. Go ends a program that runs out of
// memory with a stack trace, and Linux may kill it without a word. It knows only Linux's limits.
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

// smallBytes is a size that is not worth asking the system about.
const smallBytes = 64 << 20

// Fits reports false if the process cannot get so many more bytes, with the most that it can get.
// It does not count what other programs use.
func Fits(bytes int64) (ok bool, limit int64) {
	if bytes <= smallBytes {
		return true, math.MaxInt64
	}
	if limit = headroom(os.DirFS("/")); bytes <= limit {
		return true, limit
	}
	runtime.GC() // the heap may have room that the system counts as used
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	limit = min(max(limit, 0)+int64(heap.HeapIdle), total(os.DirFS("/")))
	return bytes <= limit, limit
}

// Available returns the memory of the machine or container, without swap, or the unused address
// space if that is less. It reports false if the system does not say.
func Available() (bytes int64, known bool) {
	root := os.DirFS("/")
	bytes = min(physical(root), headroom(root))
	return bytes, bytes < unlimited/2
}

// headroom is the least of the memory and the unused address space (ulimit -v).
func headroom(root fs.FS) int64 {
	addresses := readNumber(root, "proc/self/limits", "Max address space", unlimited)
	return min(total(root), addresses-readNumber(root, "proc/self/status", "VmSize:", 0)<<10)
}

// total is the memory of the machine or container, with swap.
func total(root fs.FS) int64 {
	return physical(root) + readNumber(root, "proc/meminfo", "SwapTotal:", 0)<<10
}

// physical is the least of the machine's memory and the limits of the process's control groups. A
// container sees its own group as the root, and a service's lies below it.
func physical(root fs.FS) int64 {
	lowest := min(readNumber(root, "proc/meminfo", "MemTotal:", unlimited>>10)<<10,
		readNumber(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "", unlimited))
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // without it there is only the root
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

// readNumber returns the number behind a key in a file, or fallback if there is none.
func readNumber(root fs.FS, file, key string, fallback int64) int64 {
	b, _ := fs.ReadFile(root, file) // other systems have no such files
	_, rest, _ := strings.Cut(string(b), key)
	if words := strings.Fields(rest); len(words) > 0 {
		if n, err := strconv.ParseInt(words[0], 10, 64); err == nil {
			return n
		}
	}
	return fallback
}
