package latency

import (
	"testing"
	"time"
)

func TestBucket(t *testing.T) {
	for took, want := range map[time.Duration]int{
		-time.Second: 0, 0: 0, 999: 0, time.Microsecond: 1, 1499: 1, 1500: 2, 1999: 2, 2000: 3,
		2999: 3, 3000: 4, 4000: 5, 1024 * time.Microsecond: 21, 1536 * time.Microsecond: 22,
		time.Hour: NumBuckets - 1, 1 << 62: NumBuckets - 1,
	} {
		if got := Bucket(took); got != want {
			t.Errorf("%v is in bucket %d, want %d", took, got, want)
		}
	}
	for bucket := 1; bucket < NumBuckets; bucket++ {
		if from := lowerBound(bucket); Bucket(from) != bucket || Bucket(from-1) != bucket-1 {
			t.Errorf("bucket %d does not begin at %v", bucket, from)
		}
	}
}

func TestWithin(t *testing.T) {
	counts := make([]int64, NumBuckets)
	if got := Percentile(counts, 95); got != 0 {
		t.Errorf("no answers came within %v", got)
	}
	for range 95 {
		counts[Bucket(time.Millisecond)]++
	}
	for range 5 {
		counts[Bucket(time.Second)]++
	}
	for percent, want := range map[int64]time.Duration{
		50: 1024 * time.Microsecond, 95: 1024 * time.Microsecond, 96: 1048576 * time.Microsecond,
	} {
		if got := Percentile(counts, percent); got != want {
			t.Errorf("%d%% came within %v, want %v", percent, got, want)
		}
	}
}
