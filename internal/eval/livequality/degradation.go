package livequality

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// A node reports one value of the metric per day, called a point. Nodes differ from each other, so
// each is compared with its own baseline: the median of its earlier points. A degradation must be
// both large enough to notice and statistically significant. Noise is estimated as the sampling
// error or the observed scatter of the earlier points, whichever is larger. The scatter exceeds the
// sampling error if labels are long-tailed or depend on the day of the week.

const (
	// fleetZScore and nodeZScore are the significance thresholds for a degradation, in standard
	// errors. Every node is tested every day, so the threshold for a single node is higher.
	fleetZScore = 4.5
	nodeZScore  = 5.5
	// maxZScore caps the contribution of one point, so that a single outlier cannot raise an alert.
	maxZScore = 4
	// incidentFactor identifies points from past degradations: those that are worse than the
	// baseline by more than incidentFactor times minDegradation. These points are left out of the
	// noise estimate. Otherwise they would inflate it and hide the next degradation.
	incidentFactor = 4
	// minBaselinePoints is the minimum number of earlier points for a baseline.
	minBaselinePoints = 3
)

// spans lists the window sizes to test. A window size is the number of latest points that are
// compared with the earlier ones. Long windows detect slow degradation. They also keep a lasting
// degradation out of the baseline for several weeks, so that it is still reported.
var spans = [...]int{1, 2, 3, 6, 12, 24, 40}

func isErrorMetric(key string) bool { return key == "rmse" }

// badness maps a metric to the scale on which it is tested, where higher is always worse.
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

// minDegradation returns the smallest worsening that raises an alert, on the scale of the badness
// function. This is 25 % more error, 0.05 less AUC, or a relative drop of 10 % (but at least 0.02)
// in a proportion such as accuracy.
func minDegradation(key string, baseline float64) float64 {
	switch {
	case isErrorMetric(key):
		return math.Log(1.25)
	case key == "auc":
		return .05
	}
	return max(-baseline/10, .02)
}

// unitStdErr returns the standard error of a point with weight 1, on the scale of the badness
// function. For an AUC it is exact at 0.5 (Mann and Whitney 1947) and approximate elsewhere.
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

// robustStdDev estimates a standard deviation from absolute deviations. It uses a quantile that is
// high enough to include day-of-week effects.
func robustStdDev(sizes []float64) float64 { return eval.Quantile(sizes, .93) / 1.812 }

// spanTest compares each node's latest points with its earlier points.
type spanTest struct {
	key            string
	nodes          []nodeSpan
	overdispersion float64 // ratio of the observed scatter to the sampling error; at least 1
	dailyStdDev    float64 // day-to-day standard deviation of the fleet as a whole
	span           int
}

type nodeSpan struct {
	node             string
	earlier, newer   []point
	baseline, stdErr float64
}

// maxSampledNodes is the maximum number of nodes that are sampled to estimate the scatter.
const maxSampledNodes = 256

// baselineMedians returns, for each window size in spans, the median badness of the points before
// that window.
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
	days := map[uint32][2]float64{} // per day, the weighted sum of deviations and the total weight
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

// change describes how the latest points differ from the baseline, on the scale of the badness
// function (higher is worse).
type change struct {
	baseline   float64
	mean, last float64 // mean deviation over the window, and deviation of the last point

	weight          float64
	zSum, zVariance float64 // sum of standardised deviations, and its variance if nothing changed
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
	// The second term is the uncertainty of the baseline, which is a median of earlier points.
	c.zVariance = float64(len(n.newer)) + math.Pi/2*root*root/earlier
	return c
}

// isDegradation reports whether a change is large and significant. It also requires the last point
// to be bad, so that an alert clears once a new release has fixed the cause.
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

// affected returns the sorted names of the nodes that account for a fleet-wide change. A node is
// included if its last point has worsened by at least half as much as the fleet's. The result is
// never empty, because the fleet's change is a weighted mean of the nodes' changes.
func (t *spanTest) affected(fleet change) (nodes []string) {
	for i := range t.nodes {
		if t.changeOf(&t.nodes[i]).last >= fleet.last/2 {
			nodes = append(nodes, t.nodes[i].node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// testNodes tests each node separately and adds those that have degraded to the map. It keeps
// existing entries, which come from tests with shorter windows.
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
