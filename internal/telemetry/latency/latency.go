// Package latency counts how long answers took, in buckets that add up over machines.
//
//	counts[latency.Bucket(took)]++
//	p95 := latency.Percentile(counts, 95) // 95 % of the answers took at most this long
package latency

import (
	"math/bits"
	"time"
)

// NumBuckets is the number of buckets. The last one holds all answers from 25 seconds on.
const NumBuckets = 51

// Bucket returns the bucket of a time. Bucket 0 is below a microsecond. For k from 0, bucket 2k+1
// begins at 2^k microseconds, and bucket 2k+2 at 1.5 times that.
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

// lowerBound returns the shortest time in a bucket from 1 on.
func lowerBound(bucket int) time.Duration {
	whole := time.Microsecond << ((bucket - 1) / 2)
	if bucket%2 == 0 {
		return whole + whole/2
	}
	return whole
}

// Percentile returns the time within which a percentage of the answers came, rounded up to the end
// of its bucket; 0 if there are none.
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
