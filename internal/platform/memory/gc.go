package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// LargeBytes is the size threshold for Release. After data of at least this size is used, such as a
// copy of a model, memory is freed at once instead of at the next garbage collection.
const LargeBytes = 16 << 20

// Release returns unused memory to the operating system after large data has been processed. The
// argument is the size of that data; below LargeBytes, Release does nothing. Call it after
// finishing with one copy of a model and before making the next.
func Release(bytes int) {
	if bytes >= LargeBytes {
		debug.FreeOSMemory()
	}
}

// minHeapGrowth is the minimum number of bytes by which PaceGC lets a large heap grow between
// collections.
const minHeapGrowth = 16 << 20

// PaceGC makes the garbage collector run more often while most of the heap is pointer-free data,
// such as model parameters. Such data is never scanned, so the extra collections are cheap. Without
// PaceGC, Go lets garbage grow to the size of the live heap. Setting the GOGC environment variable
// disables PaceGC.
func PaceGC() {
	if os.Getenv("GOGC") == "" {
		paceAfterCollection(100)
	}
}

// allowedGarbage is process-wide, like the garbage collector that it configures.
var allowedGarbage atomic.Uint64

// AllowGarbage makes PaceGC let the heap grow by this many bytes between collections. It is
// for processes without a memory budget that allocate on behalf of several machines.
func AllowGarbage(bytes uint64) { allowedGarbage.Store(bytes) }

func paceAfterCollection(percent int) {
	runtime.AddCleanup(new(*int), func(was int) {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
		metrics.Read(heap)
		now := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
		now = max(now, int(100*allowedGarbage.Load()/max(heap[0].Value.Uint64(), 4<<20)))
		if now < was-was/8 || now > was+was/8 || now == 100 && was != 100 {
			// SetGCPercent briefly pauses all goroutines, so it is not called for small changes.
			debug.SetGCPercent(now)
			was = now
		}
		paceAfterCollection(was)
	}, percent)
}

// gcPercent returns the GOGC percentage to use. `live` is the size of the live heap in bytes.
// `scanned` is the part of it that the garbage collector must scan.
func gcPercent(live, scanned uint64) int {
	return int(min(max(100*max(4*scanned, minHeapGrowth)/max(live, 1), 4), 100))
}
