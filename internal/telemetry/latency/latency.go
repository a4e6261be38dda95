// Package latency defines a latency histogram with fixed buckets, so that the counts of different
// machines can be added together.
//
//	counts[latency.Bucket(took)]++
//	p95 := latency.Percentile(counts, 95) // 95 % of requests took at most this long
package latency

import (
	"math/bits"
	"time"
)

// NumBuckets is the number of buckets. The last bucket holds all latencies from about 25 seconds
// upwards.
const NumBuckets = 51

// Bucket returns the bucket index for a latency. Bucket 0 holds latencies below one microsecond.
// For k ≥ 0, bucket 2k+1 starts at 2^k microseconds and bucket 2k+2 starts at 1.5 × 2^k
// microseconds.
func Bucket(took time.Duration) int {
	if took < time.Microsecond {
		return 0
	}
	k := bits.Len64(uint64(took/time.Microsecond)) - 1
	bucket := 2*k + 1
	if took >= lowerBound(bucket+1) {
		bucket++
	}
	return min(bucket, NumBuckets-1)
}

// lowerBound returns the smallest latency in a bucket. bucket must be at least 1.
func lowerBound(bucket int) time.Duration {
	whole := time.Microsecond << ((bucket - 1) / 2)
	if bucket%2 == 0 {
		return whole + whole/2
	}
	return whole
}

// Percentile returns the given percentile of a latency histogram, rounded up to the upper bound of
// its bucket. It returns 0 if the histogram is empty.
func Percentile(counts []int64, percent int64) time.Duration {
	var all, so int64
	for _, n := range counts {
		all += n
	}
	for bucket, n := range counts {
		if so += n; n > 0 && so*100 >= all*percent {
			return lowerBound(bucket + 1)
		}
	}
	return 0
}
