package livequality

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// Shops differ, so each node is compared with the median of its own earlier figures. A fall must be
// large enough to notice, and beyond chance. Chance is sampling error, or the scatter of the earlier
// figures if that is larger, as with long tails and busy weekdays.

const (
	// A fall needs so many standard errors. Each day tests all nodes, so one node needs more.
	fleetZScore = 4.5
	nodeZScore  = 5.5
	// maxZScore is the most that one figure counts. So a single stray row raises no alarm.
	maxZScore = 4
	// A figure that is worse by so many times minDegradation was an incident. It is no part of the scatter,
	// or it would hide the next one.
	incidentFactor = 4
	// minBaselinePoints is the number of earlier figures from which a node has a usual level.
	minBaselinePoints = 3
)

// spans are the numbers of newest figures that are tested against the earlier ones. The long ones
// find a slow fall, and keep a lasting one from becoming usual for some weeks.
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

// minDegradation is the smallest rise of badness that needs a person: a quarter more error, .05 of AUC,
// or a tenth of a share.
func minDegradation(key string, usual float64) float64 {
	switch {
	case isErrorMetric(key):
		return math.Log(1.25)
	case key == "auc":
		return .05
	}
	return max(-usual/10, .02)
}

// unitStdErr is the standard error of badness at weight 1. That of an AUC is exact at .5 (Mann and
// Whitney 1947), and about right elsewhere.
func unitStdErr(key string, usual float64) float64 {
	if isErrorMetric(key) {
		return math.Sqrt(.5)
	}
	variance := max(-usual*(1+usual), .03)
	if key == "auc" {
		variance /= 3
	}
	return math.Sqrt(variance)
}

// robustStdDev estimates a standard deviation from the sizes of deviations. It heeds what happens once a
// week.
func robustStdDev(sizes []float64) float64 { return eval.Quantile(sizes, .93) / 1.812 }

// spanTest compares the newest figures of nodes with their earlier ones.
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

// baselineMedians returns for each span the median of the figures before it.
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
		if at, usual := len(s.points)-span, s.baselines[index]; at >= minBaselinePoints {
			t.nodes = append(t.nodes, nodeSpan{s.node, s.points[:at], s.points[at:], usual,
				unitStdErr(key, usual)})
		}
	}
	var values []float64
	days := map[uint32][2]float64{} // the weighted sum of deviations, and the weight
	for i := 0; i < len(t.nodes); i += len(t.nodes)/maxSampledNodes + 1 {
		n := &t.nodes[i]
		for _, f := range n.earlier {
			off, sum := f.badness-n.baseline, days[f.day]
			if off > incidentFactor*minDegradation(key, n.baseline) || f.day+MaxPoints < n.newer[span-1].day {
				continue
			}
			values = append(values, math.Abs(off)*math.Sqrt(f.Weight)/n.stdErr)
			days[f.day] = [2]float64{sum[0] + f.Weight*off, sum[1] + f.Weight}
		}
	}
	t.overdispersion, values = max(robustStdDev(values), 1), values[:0]
	for _, sum := range days {
		values = append(values, math.Abs(sum[0])/sum[1])
	}
	t.dailyStdDev = robustStdDev(values)
	return t
}

// change is how the newest figures differ from the usual ones, in badness.
type change struct {
	baseline   float64
	mean, last float64 // of the span's figures, and of the last ones

	weight          float64
	zSum, zVariance float64 // the sum of standardised deviations, and its variance by chance
}

func (t *spanTest) changeOf(n *nodeSpan) (c change) {
	var root, earlier float64
	for _, f := range n.newer {
		off := f.badness - n.baseline
		c.mean, c.last, c.weight = c.mean+f.Weight*off, off, c.weight+f.Weight
		c.zSum += min(max(off*math.Sqrt(f.Weight)/(n.stdErr*t.overdispersion), -maxZScore), maxZScore)
		root += math.Sqrt(f.Weight)
	}
	for _, f := range n.earlier {
		earlier += f.Weight
	}
	c.baseline, c.mean = n.baseline, c.mean/c.weight
	c.zVariance = float64(len(n.newer)) + math.Pi/2*root*root/earlier // the median errs, too
	return c
}

// isDegradation also wants the last figures to be bad, so a fall ends when a release has mended it.
func (t *spanTest) isDegradation(c change, zScore float64) bool {
	least := minDegradation(t.key, c.baseline)
	return c.mean >= least && c.last >= max(least, c.mean*2/3) && c.zSum >= zScore*math.Sqrt(c.zVariance)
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
	sum.baseline, sum.mean, sum.last = sum.baseline/sum.weight, sum.mean/sum.weight, sum.last/sum.weight
	unusual := sum.mean >= maxZScore*t.dailyStdDev/math.Sqrt(float64(t.span))
	return sum, unusual && t.isDegradation(sum, fleetZScore)
}

// affected returns the sorted nodes whose last figure has worsened by at least half as much as the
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

// testNodes adds the nodes that have fallen, unless a shorter span has found them.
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
