package livequality

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// Shops differ, so each node is compared with its own baseline: the median of its earlier points. A
// degradation must be large enough to notice, and significant. The noise is the sampling error, or
// the scatter of the earlier points if that is larger, as with long tails and busy weekdays.

const (
	// The standard errors that a degradation must reach. Each day tests all nodes, so a single node
	// needs more.
	fleetZScore = 4.5
	nodeZScore  = 5.5
	// maxZScore caps what one point adds, so that a single outlier raises no alert.
	maxZScore = 4
	// A point that is worse by this multiple of minDegradation was an incident. It is left out of
	// the scatter, or it would hide the next one.
	incidentFactor = 4
	// minBaselinePoints is the number of earlier points that a baseline needs.
	minBaselinePoints = 3
)

// spans are the numbers of newest points that are tested against the earlier ones. The long ones
// find a slow degradation, and keep a lasting one from becoming the baseline for some weeks.
var spans = [...]int{1, 2, 3, 6, 12, 24, 40}

func isErrorMetric(key string) bool { return key == "rmse" }

// badness turns a metric into what is tested. More is worse.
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

// minDegradation is the smallest rise of badness that raises an alert: a quarter more error, 0.05
// of AUC, or a tenth of a share.
func minDegradation(key string, baseline float64) float64 {
	switch {
	case isErrorMetric(key):
		return math.Log(1.25)
	case key == "auc":
		return .05
	}
	return max(-baseline/10, .02)
}

// unitStdErr is the standard error of badness at weight 1. That of an AUC is exact at .5 (Mann and
// Whitney 1947), and about right elsewhere.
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

// robustStdDev estimates a standard deviation from absolute deviations. Its quantile is high enough
// to include weekly effects.
func robustStdDev(sizes []float64) float64 { return eval.Quantile(sizes, .93) / 1.812 }

// spanTest compares the newest points of nodes with their earlier ones.
type spanTest struct {
	key            string
	nodes          []nodeSpan
	overdispersion float64 // how much larger than sampling error the scatter is; at least 1
	dailyStdDev    float64 // the scatter of the whole fleet's days
	span           int
}

type nodeSpan struct {
	node             string
	earlier, newer   []point
	baseline, stdErr float64
}

// maxSampledNodes is the number of nodes whose scatter stands for all.
const maxSampledNodes = 256

// baselineMedians returns for each span the median of the points before it.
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

// newSpanTest returns the test of the span with an index.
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
	days := map[uint32][2]float64{} // the weighted sum of deviations, and the weight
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

// change is how the newest points differ from the baseline, in badness.
type change struct {
	baseline   float64
	mean, last float64 // of the span's points, and of the last ones

	weight          float64
	zSum, zVariance float64 // the sum of standardised deviations, and its variance by chance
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
	c.zVariance = float64(len(n.newer)) + math.Pi/2*root*root/earlier // the median errs, too
	return c
}

// isDegradation also requires the last points to be bad, so an alert ends once a release has fixed
// its cause.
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

// affected returns the sorted nodes whose last point has worsened by at least half as much as the
// fleet's. There is always one, because the fleet's change is a weighted mean of theirs.
func (t *spanTest) affected(fleet change) (nodes []string) {
	for i := range t.nodes {
		if t.changeOf(&t.nodes[i]).last >= fleet.last/2 {
			nodes = append(nodes, t.nodes[i].node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// testNodes adds the nodes that have degraded, unless a shorter span has found them.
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
