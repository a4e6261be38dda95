package state_test

import (
	"runtime"
	"testing"

	"choir.example/privacy/audit"
)

// BenchmarkMemory measures the memory that past rounds occupy permanently, for a job with four
// nodes and 10,000 rounds. It reports the total and the audit log's share.
func BenchmarkMemory(b *testing.B) {
	const rounds = 10_000
	for b.Loop() {
		w := newWorld(b, 4)
		w.tell(`submit_job { spec { name: "purchase" model: "buyer" rounds: 10000 minimum_cohort: 2 hidden: 8 } time_ms: 1 }`)
		before := heap()
		for range rounds {
			if err := w.open(); err != nil {
				b.Fatal(err)
			}
			w.collect(4, 10)
			w.finish(1)
		}
		all := heap() - before
		log, records := w.s.Log, w.s.Log.Size()
		w.s.Log = audit.Log{}
		with := heap()
		runtime.KeepAlive(log)
		log = audit.Log{}
		alone := with - heap()
		runtime.KeepAlive(w)
		b.ReportMetric(float64(all)/float64(records), "B/record")
		b.ReportMetric(float64(alone)/float64(records), "log-B/record")
		b.ReportMetric(float64(records)/rounds, "records/round")
	}
}

// heap returns the heap memory in use, in bytes.
func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
