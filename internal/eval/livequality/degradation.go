package livequality

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// A node reports one value of the metric per day, called a point. Nodes differ from each other, so
// each node's latest points are compared with the median of its own earlier points. This file calls
// that median the node's baseline.
//
// A degradation must be both large enough to notice and statistically significant. The significance
// test estimates the noise as the sampling error or the observed scatter of the earlier points,
// whichever is larger. The scatter is larger if labels are long-tailed or depend on the day of the
// week.

const (
	// fleetZScore and nodeZScore are the significance thresholds for a drop in a live metric, in
	// standard errors. fleetZScore applies to all nodes together, and nodeZScore to a single node.
	// The latter is higher, because testing every node every day gives many chances for a false
	// alarm.
	fleetZScore = 4.5
	nodeZScore  = 5.5
	// maxZScore caps the z-score of each daily value in the significance test, so that a single
	// outlier cannot raise an alert.
	maxZScore = 4
	// incidentFactor determines which past daily values are left out when a metric's noise is
	// estimated. Values from a past degradation would inflate the estimate and hide the next
	// degradation. A value is left out if it is worse than the node's median by more than
	// incidentFactor times the alert threshold (minDegradation).
	incidentFactor = 4
	// minBaselinePoints is the number of earlier daily values that a node must have before its
	// latest values are compared with them.
	minBaselinePoints = 3
)

// The `spans` array lists the numbers of recent days that are tested for degradation. For each
// number n, a node's latest n daily values are compared with its earlier values. Tests over many
// days detect slow degradation. They also keep reporting a lasting degradation for several weeks,
// whereas a test over a few days would soon treat the bad values as normal.
var spans = [...]int{1, 2, 3, 6, 12, 24, 40}

func isErrorMetric(key string) bool { return key == "rmse" }

// badness converts a metric's value to a scale on which higher is always worse, so that the same
// tests work for all metrics. It returns the logarithm of an RMSE, and the negative of any other
// metric.
func badness(key string, value float64) float64 {
	if isErrorMetric(key) {
		return math.Log(max(value, 1e-12))
	}
	return -value
}

func valueOf(key string, badness float64) float64 {
	if isErrorMetric(key) {
		return math.Exp(badness)
	}
	return max(-badness, 0)
}

// minDegradation returns the smallest change in a metric that raises an alert. The result uses the
// same scale as the `badness` function. An RMSE must rise by 25%, and an AUC must fall by 0.05. A
// proportion such as accuracy must fall by a tenth of its value, and by at least 0.02.
func minDegradation(key string, baseline float64) float64 {
	switch {
	case isErrorMetric(key):
		return math.Log(1.25)
	case key == "auc":
		return .05
	}
	return max(-baseline/10, .02)
}

// unitStdErr returns the standard error of a metric's daily value, assuming that the value's weight
// (Score.Weight) is 1. The result uses the same scale as the `badness` function. For an AUC, the
// formula is exact at 0.5 (Mann and Whitney 1947) and approximate elsewhere.
func unitStdErr(key string, baseline float64) float64 {
	if isErrorMetric(key) {
		return math.Sqrt(.5)
	}
	variance := max(-baseline*(1+baseline), .03)
	if key == "auc" {
		variance /= 3
	}
	return math.Sqrt(variance)
}

// robustStdDev estimates a standard deviation from the 93rd percentile of the absolute deviations.
// A percentile is hardly affected by outliers. This one is high enough to capture a weekly pattern,
// in which one day in seven deviates.
func robustStdDev(sizes []float64) float64 { return eval.Quantile(sizes, .93) / 1.812 }

// spanTest tests for a drop in a metric. It compares each node's latest daily values with the
// node's earlier ones. `span` says how many of the latest values are tested.
type spanTest struct {
	key   string
	nodes []nodeSpan
	// overdispersion is the ratio of the observed variation of the daily values to the variation
	// expected from sampling error. It is at least 1.
	overdispersion float64
	// dailyStdDev is the day-to-day standard deviation of the metric for all nodes combined.
	dailyStdDev float64
	span        int
}

type nodeSpan struct {
	node             string
	earlier, newer   []point
	baseline, stdErr float64
}

// maxSampledNodes limits how many nodes are used to estimate the normal day-to-day variation of a
// metric.
const maxSampledNodes = 256

// baselineMedians returns the node's usual value of the metric, once for each window size in
// `spans`. For a window of n days, the usual value is the median of all daily values except the
// latest n. The results are on a scale where higher is worse.
func (s series) baselineMedians() (all [len(spans)]float64) {
	sorted := make([]float64, 0, MaxPoints)
	for i, span := range slices.Backward(spans[:]) {
		for len(sorted) < len(s.points)-span {
			bad := s.points[len(sorted)].badness
			at := len(sorted)
			for sorted = append(sorted, bad); at > 0 && sorted[at-1] > bad; at-- {
				sorted[at] = sorted[at-1]
			}
			sorted[at] = bad
		}
		if n := len(sorted); n > 0 {
			all[i] = (sorted[(n-1)/2] + sorted[n/2]) / 2
		}
	}
	return all
}

// newSpanTest returns the test for the window size spans[index].
func newSpanTest(key string, all []series, index int) *spanTest {
	span := spans[index]
	t := &spanTest{key: key, span: span, nodes: make([]nodeSpan, 0, len(all))}
	for i := range all {
		s := &all[i]
		if at, baseline := len(s.points)-span, s.baselines[index]; at >= minBaselinePoints {
			t.nodes = append(t.nodes, nodeSpan{s.node, s.points[:at], s.points[at:], baseline,
				unitStdErr(key, baseline)})
		}
	}
	var values []float64
	// `days` holds two sums for each day. The first adds up each node's weighted deviation from its
	// own median. The second adds up the weights.
	days := map[uint32][2]float64{}
	for i := 0; i < len(t.nodes); i += len(t.nodes)/maxSampledNodes + 1 {
		n := &t.nodes[i]
		for _, f := range n.earlier {
			deviation, sum := f.badness-n.baseline, days[f.day]
			if deviation > incidentFactor*minDegradation(key, n.baseline) ||
				f.day+MaxPoints < n.newer[span-1].day {
				continue
			}
			values = append(values, math.Abs(deviation)*math.Sqrt(f.Weight)/n.stdErr)
			days[f.day] = [2]float64{sum[0] + f.Weight*deviation, sum[1] + f.Weight}
		}
	}
	t.overdispersion, values = max(robustStdDev(values), 1), values[:0]
	for _, sum := range days {
		values = append(values, math.Abs(sum[0])/sum[1])
	}
	t.dailyStdDev = robustStdDev(values)
	return t
}

// change describes how the latest daily values of a metric differ from the baseline, which is the
// median of the earlier values. Its values are on a scale where higher is worse (see `badness`).
type change struct {
	baseline float64
	// `mean` is the average deviation of the tested daily values from the baseline. `last` is the
	// deviation of the newest value.
	mean, last float64

	weight float64
	// zSum is the sum of the z-scores of the tested daily values. zVariance is the variance that
	// this sum would have if the metric had not changed.
	zSum, zVariance float64
}

func (t *spanTest) changeOf(n *nodeSpan) (c change) {
	var root, earlier float64
	for _, f := range n.newer {
		deviation := f.badness - n.baseline
		c.mean, c.last, c.weight = c.mean+f.Weight*deviation, deviation, c.weight+f.Weight
		z := deviation * math.Sqrt(f.Weight) / (n.stdErr * t.overdispersion)
		c.zSum += min(max(z, -maxZScore), maxZScore)
		root += math.Sqrt(f.Weight)
	}
	for _, f := range n.earlier {
		earlier += f.Weight
	}
	c.baseline, c.mean = n.baseline, c.mean/c.weight
	// The variance of the summed z-scores has two terms. The first is 1 for each tested daily
	// value. The second is the uncertainty of the baseline median, with which the values are
	// compared.
	c.zVariance = float64(len(n.newer)) + math.Pi/2*root*root/earlier
	return c
}

// isDegradation reports whether a metric has worsened by a large and statistically significant
// amount. The newest daily value must also still be bad, so that an alert clears once a new release
// has fixed the cause.
func (t *spanTest) isDegradation(c change, zScore float64) bool {
	minRise := minDegradation(t.key, c.baseline)
	return c.mean >= minRise && c.last >= max(minRise, c.mean*2/3) &&
		c.zSum >= zScore*math.Sqrt(c.zVariance)
}

func (t *spanTest) testFleet() (sum change, degraded bool) {
	for i := range t.nodes {
		c := t.changeOf(&t.nodes[i])
		sum = change{sum.baseline + c.weight*c.baseline, sum.mean + c.weight*c.mean,
			sum.last + c.weight*c.last, sum.weight + c.weight, sum.zSum + c.zSum,
			sum.zVariance + c.zVariance}
	}
	if sum.weight == 0 {
		return sum, false
	}
	sum.baseline /= sum.weight
	sum.mean, sum.last = sum.mean/sum.weight, sum.last/sum.weight
	unusual := sum.mean >= maxZScore*t.dailyStdDev/math.Sqrt(float64(t.span))
	return sum, unusual && t.isDegradation(sum, fleetZScore)
}

// affected returns the sorted names of the nodes that are responsible for a degradation of the
// whole federation's metric. A node is included if its newest daily value has worsened at least
// half as much as the federation's. At least one node always qualifies, because the federation's
// change is a weighted mean of the nodes' changes.
func (t *spanTest) affected(fleet change) (nodes []string) {
	for i := range t.nodes {
		if t.changeOf(&t.nodes[i]).last >= fleet.last/2 {
			nodes = append(nodes, t.nodes[i].node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// testNodes tests each node separately for a drop in the metric, and adds the affected nodes to the
// `degraded` map. It skips nodes that are already in the map.
func (t *spanTest) testNodes(degraded map[string]change) {
	for i := range t.nodes {
		n := &t.nodes[i]
		if _, found := degraded[n.node]; !found && t.span > 1 {
			if c := t.changeOf(n); t.isDegradation(c, nodeZScore) {
				degraded[n.node] = c
			}
		}
	}
}
