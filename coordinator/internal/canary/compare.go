package canary

import (
	"fmt"
	"time"

	"choir.example/internal/eval"
	"choir.example/internal/present/format"

	choirv1 "choir.example/proto/choir/v1"
)

const (
	// minOutcomeNodes is the number of nodes that must have received feedback (true outcomes)
	// before a release's accuracy is reported. With only one node, the total would reveal that
	// node's accuracy.
	minOutcomeNodes = 2
	// minRequests is the number of prediction requests that both the canary and the previous
	// release must have served before they are compared.
	minRequests = 100
	// minOutcomes is the number of predictions with a known outcome that each release needs before
	// their accuracies are compared.
	minOutcomes = 50
	// minEvents is the minimum number of failed requests, or of wrong predictions, that a canary
	// must have before its rate can be considered worse than the previous release's.
	minEvents = 5
	// latencyPercentile is the percentile of response times by which a canary is compared with the
	// previous release.
	latencyPercentile = 95
	// Nodes differ in speed, so small differences in latency are ignored. A canary is considered
	// slower only if its latency is more than latencyFactor times that of the previous release. Its
	// latency must also be above latencyAllowance.
	latencyFactor    = 2
	latencyAllowance = 10 * time.Millisecond
	// minZScore is the significance threshold for comparing rates of failed requests or wrong
	// predictions. A canary is considered worse only if its rate exceeds the previous release's
	// rate by more than minZScore standard errors. For two equally good releases, this gives a
	// false alarm in 1 of 44 comparisons.
	minZScore = 2
)

// Verdict is the result of comparing a canary with the previous release. The canary may be promoted
// to all nodes if every field is empty.
type Verdict struct {
	Worse string // which metric is worse and by how much; empty if no metric is worse
	// Unknown explains why there is not yet enough data to compare the releases. It is empty if
	// there is enough.
	Unknown string
	// NoData explains why nodes cannot send serving metrics at all. It is empty if they can.
	NoData string
}

// Compare compares the serving metrics of a canary with those of the previous release over the same
// period. Accuracy requires the application to send true outcomes as feedback, which many
// applications never do. If neither release has feedback, only failure rates and latencies are
// compared.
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
