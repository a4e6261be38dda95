// Package memory says whether a large allocation can succeed. Go ends a program that runs out of
// memory with a stack trace, and Linux may kill it without a word. It knows only Linux's limits.
package memory

import (
	"io/fs"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// small is a size that is not worth asking the system about.
const small = 64 << 20

// Fits reports false if the process cannot get so many more bytes, with the most that it can get.
// It does not count what other programs use.
func Fits(bytes int64) (ok bool, most int64) {
	if bytes <= small {
		return true, math.MaxInt64
	}
	if most = room(os.DirFS("/")); bytes <= most {
		return true, most
	}
	runtime.GC() // the heap may have room that the system counts as used
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	most = min(max(most, 0)+int64(heap.HeapIdle), total(os.DirFS("/")))
	return bytes <= most, most
}

// room is the least of the memory and the unused address space (ulimit -v).
func room(root fs.FS) int64 {
	addresses := number(root, "proc/self/limits", "Max address space", unlimited)
	return min(total(root), addresses-number(root, "proc/self/status", "VmSize:", 0)<<10)
}

// total is the memory of the machine or container, with swap.
func total(root fs.FS) int64 {
	machine := number(root, "proc/meminfo", "MemTotal:", unlimited>>10) << 10
	container := number(root, "sys/fs/cgroup/memory.max", "", unlimited)
	return min(machine, container) + number(root, "proc/meminfo", "SwapTotal:", 0)<<10
}

const unlimited = 1 << 60

// number returns the number behind a key in a file, or otherwise if there is none.
func number(root fs.FS, path, key string, otherwise int64) int64 {
	b, _ := fs.ReadFile(root, path) // other systems have no such files
	_, rest, _ := strings.Cut(string(b), key)
	if words := strings.Fields(rest); len(words) > 0 {
		if n, err := strconv.ParseInt(words[0], 10, 64); err == nil {
			return n
		}
	}
	return otherwise
}
