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
	fleetErrors = 4.5
	nodeErrors  = 5.5
	// mostErrors is the most that one figure counts. So a single stray row raises no alarm.
	mostErrors = 4
	// A figure that is worse by so many times leastFall was an incident. It is no part of the scatter,
	// or it would hide the next one.
	incident = 4
	// leastEarlier is the number of earlier figures from which a node has a usual level.
	leastEarlier = 3
)

// spans are the numbers of newest figures that are tested against the earlier ones. The long ones
// find a slow fall, and keep a lasting one from becoming usual for some weeks.
var spans = [...]int{1, 2, 3, 6, 12, 24, 40}

func isError(key string) bool { return key == "rmse" }

// badness turns a metric into what is tested. More is worse.
func badness(key string, value float64) float64 {
	if isError(key) {
		return math.Log(max(value, 1e-12))
	}
	return -value
}

func valueOf(key string, badness float64) float64 {
	if isError(key) {
		return math.Exp(badness)
	}
	return max(-badness, 0)
}

// leastFall is the smallest rise of badness that needs a person: a quarter more error, .05 of AUC,
// or a tenth of a share.
func leastFall(key string, usual float64) float64 {
	switch {
	case isError(key):
		return math.Log(1.25)
	case key == "auc":
		return .05
	}
	return max(-usual/10, .02)
}

// spread is the standard error of badness at weight 1. That of an AUC is exact at .5 (Mann and
// Whitney 1947), and about right elsewhere.
func spread(key string, usual float64) float64 {
	if isError(key) {
		return math.Sqrt(.5)
	}
	variance := max(-usual*(1+usual), .03)
	if key == "auc" {
		variance /= 3
	}
	return math.Sqrt(variance)
}

// scatter estimates a standard deviation from the sizes of deviations. It heeds what happens once a
// week.
func scatter(sizes []float64) float64 { return eval.Quantile(sizes, .93) / 1.812 }

// test compares the newest figures of nodes with their earlier ones.
type test struct {
	key     string
	nodes   []tested
	inflate float64 // how much larger than sampling error the scatter is; at least 1
	daily   float64 // the scatter of the whole fleet's days
	span    int
}

type tested struct {
	node           string
	earlier, newer []figure
	usual, spread  float64
}

// sampled is the number of nodes whose scatter stands for all.
const sampled = 256

// medians returns for each span the median of the figures before it.
func (s series) medians() (all [len(spans)]float64) {
	sorted := make([]float64, 0, MostFigures)
	for i, span := range slices.Backward(spans[:]) {
		for len(sorted) < len(s.figures)-span {
			bad := s.figures[len(sorted)].bad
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

// newTest returns the test of the span with an index.
func newTest(key string, all []series, index int) *test {
	span := spans[index]
	t := &test{key: key, span: span, nodes: make([]tested, 0, len(all))}
	for i := range all {
		s := &all[i]
		if at, usual := len(s.figures)-span, s.usual[index]; at >= leastEarlier {
			t.nodes = append(t.nodes, tested{s.node, s.figures[:at], s.figures[at:], usual,
				spread(key, usual)})
		}
	}
	var values []float64
	days := map[uint32][2]float64{} // the weighted sum of deviations, and the weight
	for i := 0; i < len(t.nodes); i += len(t.nodes)/sampled + 1 {
		n := &t.nodes[i]
		for _, f := range n.earlier {
			off, sum := f.bad-n.usual, days[f.day]
			if off > incident*leastFall(key, n.usual) || f.day+MostFigures < n.newer[span-1].day {
				continue
			}
			values = append(values, math.Abs(off)*math.Sqrt(f.Weight)/n.spread)
			days[f.day] = [2]float64{sum[0] + f.Weight*off, sum[1] + f.Weight}
		}
	}
	t.inflate, values = max(scatter(values), 1), values[:0]
	for _, sum := range days {
		values = append(values, math.Abs(sum[0])/sum[1])
	}
	t.daily = scatter(values)
	return t
}

// change is how the newest figures differ from the usual ones, in badness.
type change struct {
	before     float64
	mean, last float64 // of the span's figures, and of the last ones

	weight            float64
	errors, variances float64 // the sum of standardised deviations, and its variance by chance
}

func (t *test) changeOf(n *tested) (c change) {
	var root, earlier float64
	for _, f := range n.newer {
		off := f.bad - n.usual
		c.mean, c.last, c.weight = c.mean+f.Weight*off, off, c.weight+f.Weight
		c.errors += min(max(off*math.Sqrt(f.Weight)/(n.spread*t.inflate), -mostErrors), mostErrors)
		root += math.Sqrt(f.Weight)
	}
	for _, f := range n.earlier {
		earlier += f.Weight
	}
	c.before, c.mean = n.usual, c.mean/c.weight
	c.variances = float64(len(n.newer)) + math.Pi/2*root*root/earlier // the median errs, too
	return c
}

// isFall also wants the last figures to be bad, so a fall ends when a release has mended it.
func (t *test) isFall(c change, errors float64) bool {
	least := leastFall(t.key, c.before)
	return c.mean >= least && c.last >= max(least, c.mean*2/3) && c.errors >= errors*math.Sqrt(c.variances)
}

func (t *test) ofFleet() (sum change, fell bool) {
	for i := range t.nodes {
		c := t.changeOf(&t.nodes[i])
		sum = change{sum.before + c.weight*c.before, sum.mean + c.weight*c.mean,
			sum.last + c.weight*c.last, sum.weight + c.weight, sum.errors + c.errors,
			sum.variances + c.variances}
	}
	if sum.weight == 0 {
		return sum, false
	}
	sum.before, sum.mean, sum.last = sum.before/sum.weight, sum.mean/sum.weight, sum.last/sum.weight
	unusual := sum.mean >= mostErrors*t.daily/math.Sqrt(float64(t.span))
	return sum, unusual && t.isFall(sum, fleetErrors)
}

// affected returns the sorted nodes whose last figure has worsened by at least half as much as the
// fleet's. There is always one, because the fleet's change is a weighted mean of theirs.
func (t *test) affected(fleet change) (nodes []string) {
	for i := range t.nodes {
		if t.changeOf(&t.nodes[i]).last >= fleet.last/2 {
			nodes = append(nodes, t.nodes[i].node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// ofNodes adds the nodes that have fallen, unless a shorter span has found them.
func (t *test) ofNodes(fallen map[string]change) {
	for i := range t.nodes {
		n := &t.nodes[i]
		if _, found := fallen[n.node]; !found && t.span > 1 {
			if c := t.changeOf(n); t.isFall(c, nodeErrors) {
				fallen[n.node] = c
			}
		}
	}
}
