//go:build unix

package updatecodec_test

import (
	"bytes"
	"syscall"
	"testing"
	"time"
)

const benchLength = 1 << 20

// eachCase runs a benchmark on each kind of vector. It reports megabytes of float32 per second of
// both wall time and CPU time; CPU time is less affected by other load on the machine.
func eachCase(b *testing.B, do func(b *testing.B, c codedCase, x []float32, q []int32, p []byte)) {
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	for _, c := range codedCases {
		b.Run(c.name, func(b *testing.B) {
			x, q := delta(benchLength, c.spread, c.unread), make([]int32, benchLength)
			payload := c.encode(b, x, q)
			b.SetBytes(4 * benchLength)
			start := cpu()
			for b.Loop() {
				do(b, c, x, q, payload)
			}
			b.ReportMetric(4*benchLength*float64(b.N)/1e6/(cpu()-start).Seconds(), "MB/cpu-s")
			b.ReportMetric(8*float64(len(payload))/benchLength, "bits/coordinate")
		})
	}
}

// BenchmarkEncode rounds float32, checks the integers, and writes a coded payload.
func BenchmarkEncode(b *testing.B) {
	eachCase(b, func(b *testing.B, c codedCase, x []float32, q []int32, _ []byte) {
		c.encode(b, x, q)
	})
}

// BenchmarkDecode decodes and checks the integers of a coded payload, as a coordinator does.
func BenchmarkDecode(b *testing.B) {
	eachCase(b, func(b *testing.B, _ codedCase, _ []float32, _ []int32, payload []byte) {
		must(codedShape(benchLength).Scan(bytes.NewBuffer(payload), int64(len(payload))))(b)
	})
}
