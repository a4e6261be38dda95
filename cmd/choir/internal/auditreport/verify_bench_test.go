//go:build unix

package auditreport

import (
	"bytes"
	"runtime"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/audittest"
	"choir.example/privacy/audit"
)

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkVerify does what choir audit verify does, and reports the CPU time of all threads.
func BenchmarkVerify(b *testing.B) {
	for _, c := range []struct {
		name string
		audittest.Config
	}{
		{"365-jobs", audittest.Config{Nodes: 100, Jobs: 365, Rounds: 2}},
		{"3650-jobs", audittest.Config{Nodes: 100, Jobs: 3650, Rounds: 2}},
		{"10000-rounds", audittest.Config{Nodes: 100, Jobs: 1, Rounds: 10000}},
		{"10000-rounds-5-away", audittest.Config{Nodes: 100, Jobs: 1, Rounds: 10000, Absent: 5}},
		{"1000-days-5-away", audittest.Config{Nodes: 100, Jobs: 1, Rounds: 10000, RoundsPerDay: 10,
			Window: 30, Absent: 5}},
	} {
		b.Run(c.name, func(b *testing.B) {
			bundle, root := audittest.Generate(b, c.Config)
			file := bundle.Encode()
			runtime.GC()
			start := cpuTime()
			for b.Loop() {
				r, err := audit.VerifyFile(bytes.NewReader(file), root,
					audittest.StartTime.Add(time.Hour))
				if err != nil || !r.OK {
					b.Fatal(err, r.Checks)
				}
			}
			b.ReportMetric((cpuTime()-start).Seconds()/float64(b.N), "cpu-s/op")
			b.ReportMetric(float64(len(file))/1e6, "MB")
		})
	}
}
