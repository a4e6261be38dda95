package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// LargeBytes is the size in bytes from which a copy of a model is not left to the garbage
// collector.
const LargeBytes = 16 << 20

// Release returns unused memory to the system, after work on so many bytes, if they reach
// LargeBytes. A caller that is done with one copy of a model calls it before it makes the next.
func Release(bytes int) {
	if bytes >= LargeBytes {
		debug.FreeOSMemory()
	}
}

// minHeapGrowth is what PaceGC lets a large heap grow by in any case, in bytes.
const minHeapGrowth = 16 << 20

// PaceGC makes the garbage collector of this process run earlier while most of the heap is numbers.
// Go lets garbage grow as large as the live heap, because it takes the time of a collection to
// follow that size. But a collection never looks into a model. The variable GOGC turns PaceGC off.
func PaceGC() {
	if os.Getenv("GOGC") == "" {
		paceAfterCollection(100)
	}
}

func paceAfterCollection(percent int) {
	runtime.AddCleanup(new(*int), func(was int) {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
		metrics.Read(heap)
		now := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
		if now < was-was/8 || now > was+was/8 || now == 100 && was != 100 {
			debug.SetGCPercent(now) // stops the world, so not for small changes
			was = now
		}
		paceAfterCollection(was)
	}, percent)
}

// gcPercent returns the growth of the heap between collections, given its live bytes and those
// among them that a collection scans.
func gcPercent(live, scanned uint64) int {
	return int(min(max(100*max(4*scanned, minHeapGrowth)/max(live, 1), 4), 100))
}
