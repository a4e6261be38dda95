// Package stopwatch holds tests to limits of real time, where virtual time cannot serve: for the
// speed of code and of processes. Beside other tests such a limit measures the machine's load. So
// it counts only with CHOIR_TIMING=1, and .ci/run runs these tests again with it, one at a time.
package stopwatch

import (
	"os"
	"testing"
	"time"
)

// Limit logs how long something took, and fails the test if limits count and this one is exceeded.
// .ci/run runs the nearest Test function above the call.
func Limit(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	report := t.Logf
	if took > limit && os.Getenv("CHOIR_TIMING") == "1" {
		report = t.Errorf
	}
	report("%s took %v; the limit is %v", what, took.Round(time.Millisecond), limit)
}
