package canary

import (
	"fmt"
	"time"

	"choir.example/internal/eval"
	"choir.example/internal/present/format"

	choirv1 "choir.example/proto/choir/v1"
)

const (
	minOutcomeNodes   = 2   // fewest nodes over which accuracy is reported
	minRequests       = 100 // fewest requests for a comparison
	minOutcomes       = 50  // fewest known outcomes for a comparison
	minEvents         = 5   // fewest failed requests or wrong predictions for a comparison
	latencyPercentile = 95  // of the response times; the latency that is compared
	// A canary may take this many times as long, because machines differ, and in any case up to
	// latencyAllowance.
	latencyFactor    = 2
	latencyAllowance = 10 * time.Millisecond
	// Shares of requests and predictions differ by chance. A canary is worse if the difference is
	// above this many standard errors, which chance alone gives once in 44 times.
	minZScore = 2
)

// Verdict says whether a canary may go to all nodes.
type Verdict struct {
	Worse   string // which metric is worse, and by how much; empty if none is
	Unknown string // why it cannot be told yet; empty if it can
	NoData  string // why nodes send no counts to compare; empty if they may
}

// Compare compares the sums of a canary with those of the release before, over the same time. If
// neither has any outcome, it leaves accuracy out: many applications never send feedback.
func Compare(canary, before *choirv1.ServingSum) Verdict {
	switch {
	case canary.Requests < minRequests:
		return unknown("the nodes that have it answered %d requests, and %d are needed to tell",
			canary.Requests, minRequests)
	case before.Requests < minRequests:
		return unknown("the nodes that keep the release before answered %d requests, and %d are "+
			"needed to compare",
			before.Requests, minRequests)
	case higher(canary.Failed, canary.Requests, before.Failed, before.Requests):
		return worse("%s of its requests failed, and %s with the release before",
			percent(canary.Failed, canary.Requests), percent(before.Failed, before.Requests))
	case canary.Examples >= minOutcomes && before.Examples >= minOutcomes &&
		higher(canary.Examples-canary.Correct, canary.Examples,
			before.Examples-before.Correct, before.Examples):
		now, was := format.MetricPair(float64(canary.Correct)/float64(canary.Examples),
			float64(before.Correct)/float64(before.Examples))
		return worse("its accuracy was %s, against %s with the previous release", now, was)
	case before.LatencyUs > 0 && canary.LatencyUs > latencyFactor*before.LatencyUs &&
		micros(canary.LatencyUs) > latencyAllowance:
		return worse("%d%% of its answers took up to %v, and %v with the release before",
			latencyPercentile, micros(canary.LatencyUs), micros(before.LatencyUs))
	case canary.Examples == 0 && before.Examples == 0:
		return Verdict{}
	case canary.Examples < minOutcomes:
		return unknown("%d outcomes of its predictions are known on %d or more nodes, and %d are "+
			"needed to tell",
			canary.Examples, minOutcomeNodes, minOutcomes)
	case before.Examples < minOutcomes:
		return unknown("%d outcomes of the release before are known on %d or more nodes, and %d are "+
			"needed to compare",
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

// higher reports whether a events in n trials are significantly more than b in m.
func higher(a, n, b, m int64) bool {
	return a >= minEvents && eval.ProportionHigher(a, n, b, m, minZScore)
}

func percent(a, n int64) string { return fmt.Sprintf("%.3g%%", 100*float64(a)/float64(n)) }

func micros(us uint64) time.Duration { return time.Duration(us) * time.Microsecond }
