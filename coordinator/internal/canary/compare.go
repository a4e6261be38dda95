package canary

import (
	"fmt"
	"time"

	"choir.example/internal/eval"
	"choir.example/internal/present/format"

	choirv1 "choir.example/proto/choir/v1"
)

const (
	minOutcomeNodes   = 2   // accuracy is reported only if at least this many nodes have feedback
	minRequests       = 100 // minimum number of requests for a comparison
	minOutcomes       = 50  // minimum number of predictions with feedback for a comparison
	minEvents         = 5   // a canary with fewer failures or wrong predictions is never worse
	latencyPercentile = 95  // the percentile of response times that is compared
	// Machines differ in speed, so a canary counts as slower only if two conditions hold. Its
	// latency must be more than latencyFactor times the previous release's latency, and it must be
	// more than latencyAllowance.
	latencyFactor    = 2
	latencyAllowance = 10 * time.Millisecond
	// Failure and error rates vary at random. A canary is worse only if its rate exceeds the
	// previous release's rate by more than minZScore standard errors. For two equally good
	// releases, this happens in 1 of 44 comparisons.
	minZScore = 2
)

// Verdict is the result of comparing a canary with the previous release. The canary may be promoted
// to all nodes if every field is empty.
type Verdict struct {
	Worse   string // which metric is worse and by how much; empty if no metric is worse
	Unknown string // why there is not enough data yet; empty if there is enough
	NoData  string // why nodes cannot send serving metrics; empty if they can
}

// Compare compares the serving metrics of a canary with those of the previous release over the same
// period. It skips accuracy if neither release has received feedback, because many applications
// never send any.
func Compare(canary, before *choirv1.ServingSum) Verdict {
	switch {
	case canary.Requests < minRequests:
		return unknown("the nodes with the canary have served %d requests; at least %d are needed",
			canary.Requests, minRequests)
	case before.Requests < minRequests:
		return unknown("the nodes with the previous release have served %d requests; at least %d "+
			"are needed",
			before.Requests, minRequests)
	case higher(canary.Failed, canary.Requests, before.Failed, before.Requests):
		return worse("%s of the canary's requests failed, against %s with the previous release",
			percent(canary.Failed, canary.Requests), percent(before.Failed, before.Requests))
	case canary.Examples >= minOutcomes && before.Examples >= minOutcomes &&
		higher(canary.Examples-canary.Correct, canary.Examples,
			before.Examples-before.Correct, before.Examples):
		now, was := format.MetricPair(float64(canary.Correct)/float64(canary.Examples),
			float64(before.Correct)/float64(before.Examples))
		return worse("the canary's accuracy was %s, against %s with the previous release", now, was)
	case before.LatencyUs > 0 && canary.LatencyUs > latencyFactor*before.LatencyUs &&
		micros(canary.LatencyUs) > latencyAllowance:
		return worse("the canary's p%d latency was %v, against %v with the previous release",
			latencyPercentile, micros(canary.LatencyUs), micros(before.LatencyUs))
	case canary.Examples == 0 && before.Examples == 0:
		return Verdict{}
	case canary.Examples < minOutcomes:
		return unknown("the canary has feedback on %d predictions (feedback counts only when at least "+
			"%d nodes have reported some); at least %d are needed",
			canary.Examples, minOutcomeNodes, minOutcomes)
	case before.Examples < minOutcomes:
		return unknown("the previous release has feedback on %d predictions (feedback counts only when "+
			"at least %d nodes have reported some); at least %d are needed",
			before.Examples, minOutcomeNodes, minOutcomes)
	}
	return Verdict{}
}

func worse(format string, args ...any) Verdict {
	return Verdict{Worse: fmt.Sprintf(format, args...)}
}

func unknown(format string, args ...any) Verdict {
	return Verdict{Unknown: fmt.Sprintf(format, args...)}
}

// higher reports whether the rate a/n is significantly higher than the rate b/m.
func higher(a, n, b, m int64) bool {
	return a >= minEvents && eval.ProportionHigher(a, n, b, m, minZScore)
}

func percent(a, n int64) string { return fmt.Sprintf("%.3g%%", 100*float64(a)/float64(n)) }

func micros(us uint64) time.Duration { return time.Duration(us) * time.Microsecond }
