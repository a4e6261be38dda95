package stopping

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/present/advice"
	"choir.example/model/task"
)

var (
	labelTask = task.ForClasses(1)
	usual     = Rule{Patience: 10, MinGain: 1000}
	exact     = Rule{Patience: 10}
)

func point(round int, examples int64, auc, loss float64) Point {
	return Point{Round: uint64(round), Nodes: 5, Examples: examples, Loss: int64(loss * 1e6),
		Values: []int64{int64(auc * 1e6), 0, 0, int64(loss * 1e6)}}
}

// learning returns a point on a learning curve that completes 63 % of its improvement in the given
// number of rounds.
func learning(round int, rounds float64) Point {
	left := math.Exp(-float64(round) / rounds)
	return point(round, 1000, .9-.3*left, .3+.3*left)
}

// train returns the curve up to the round in which training stops, at most round 200.
func train(r Rule, measure func(round int) Point) (curve []Point) {
	best, worse := Point{}, uint32(0)
	for round := 1; round <= 200 && !r.Ends(labelTask, curve, worse); round++ {
		p := measure(round)
		curve, worse = append(curve, p), worse+1
		if r.Better(labelTask, p, best) {
			best, worse = p, 0
		}
	}
	return curve
}

func TestWhenTrainingEnds(t *testing.T) {
	for _, c := range []struct {
		name      string
		measure   func(round int) Point
		low, high int
		trend     Trend
	}{
		{"flat", func(r int) Point { return point(r, 1000, .8, .4) }, 20, 20, Settled},
		{"converges", func(r int) Point { return learning(r, 5) }, 35, 50, Settled},
		{"learns slowly", func(r int) Point { return learning(r, 100) }, 200, 200, Improving},
		{"tiny gains for ever", func(r int) Point {
			return point(r, 1000, .8+1e-5*float64(r), .4-1e-5*float64(r))
		}, 20, 20, Settled},
		{"a loss that halves for ever", func(r int) Point {
			return point(r, 1000, 1, .5*math.Pow(.8, float64(r)))
		}, 40, 55, Settled},
		{"first rounds change nothing", func(r int) Point { return learning(max(r-12, 0), 5) },
			47, 62, Settled},
		{"an AUC stuck on few rows", func(r int) Point {
			return point(r, 8, 1, float64(learning(r, 10).Loss)/1e6)
		}, 60, 90, Settled},
		{"a node with hard rows joins", func(r int) Point {
			p := learning(r, 30)
			if r > 15 {
				return point(r, 1100, float64(p.Values[0])/1e6-.2, float64(p.Loss)/1e6+.2)
			}
			return p
		}, 150, 200, Settled},
		{"nobody evaluates", func(r int) Point { return Point{} }, 20, 20, Unmeasured},
		{"diverges", func(r int) Point {
			return point(r, 1000, .9-.015*float64(r), .3*math.Pow(1.2, float64(r)))
		}, 20, 20, Diverging},
	} {
		curve := train(usual, c.measure)
		trend, evidence := TrendOf(labelTask, curve)
		if n := len(curve); n < c.low || n > c.high || trend != c.trend {
			t.Errorf("%s: %d rounds and trend %d (%s), want %d to %d and %d", c.name, n, trend, evidence,
				c.low, c.high, c.trend)
		}
	}
}

// With different nodes in each round, one lucky round makes the exact rule stop long before the
// model is good.
func TestNoiseDoesNotEndTraining(t *testing.T) {
	tooSoon := func(r Rule) (n int) {
		for seed := range uint64(200) {
			rng := rand.New(rand.NewPCG(seed, 0))
			curve := train(r, func(round int) Point {
				p, luck := learning(round, 30), int64(rng.NormFloat64()*30_000)
				p.Examples, p.Values[0], p.Loss = 900+rng.Int64N(200), p.Values[0]+luck, p.Loss-luck
				return p
			})
			if len(curve) < 45 { // a fifth of the improvement is still to come
				n++
			}
		}
		return n
	}
	if with, without := tooSoon(usual), tooSoon(exact); with > 10 || without < 3*max(with, 10) {
		t.Errorf("of 200 trainings %d end too soon, and %d without min_gain", with, without)
	}
}

func TestBetter(t *testing.T) {
	rare := func(p Point) Point { p.Rarest = 9; return p }
	unknown := point(0, 1000, 0, .3)
	unknown.Values[0] = task.Unknown
	for _, c := range []struct {
		name          string
		better, worse Point
	}{
		{"by AUC", point(0, 1000, .85, .5), point(0, 1000, .84, .4)},
		{"by loss, within one row", point(0, 50, .84, .4), point(0, 50, .85, .5)},
		{"by loss, within one rare row", rare(point(0, 3000, .78, .018)), rare(point(0, 3000, .85, .02))},
		{"by loss, without an AUC", unknown, point(0, 1000, .9, .4)},
		{"most nodes against few", point(0, 1000, .8, .5), point(0, 300, .9, .4)},
		{"than nothing", point(0, 1, .5, 9), Point{}},
	} {
		if !usual.Better(labelTask, c.better, c.worse) ||
			usual.Better(labelTask, c.worse, c.better) {
			t.Error(c.name)
		}
	}
}

func TestNoteNamesMetricsAndFix(t *testing.T) {
	var curve []Point
	for r := 1; r <= 8; r++ {
		curve = append(curve, point(r, 100, .5+float64(r)/32, 1-float64(r)/32))
	}
	trend, evidence := TrendOf(labelTask, curve)
	const want = "still improving: AUC went from 0.6875 in round 6 to 0.7500 in round 8; go on"
	if note := trend.Note(evidence, advice.New("go on")).String(); !strings.HasSuffix(note, want) {
		t.Errorf("%q, want %q", note, want)
	}
}

func TestTheLossDecidesWhileAUCsMayBeLuck(t *testing.T) {
	with := func(positives int64, auc, loss float64) Point {
		p := point(1, 1000, auc, loss)
		p.Rarest = positives
		return p
	}
	// With 300 positives among 1,000 rows, the standard error is 0.02.
	modest, lucky, good := with(300, .51, .61), with(300, .57, .65), with(300, .59, .65)
	if !usual.Better(labelTask, modest, lucky) || usual.Better(labelTask, lucky, modest) {
		t.Error("an AUC within four standard errors of 0.5 beat a lower loss")
	}
	if !usual.Better(labelTask, good, modest) || usual.Better(labelTask, modest, good) {
		t.Error("an AUC that is clearly above 0.5 lost")
	}
	if !exact.Better(labelTask, lucky, modest) {
		t.Error("without min_gain, the loss decided")
	}
}

func TestAClearlyLowerLossOutweighsTheAUCOfTreesWithTails(t *testing.T) {
	early, late := point(6, 6000, .68, .072), point(50, 6000, .64, .06)
	similar, otherRows := point(7, 6000, .64, .0716), point(50, 5000, .64, .06)
	early.Rarest, late.Rarest, similar.Rarest, otherRows.Rarest = 90, 90, 90, 70
	tails := usual
	tails.LossFirst = true
	if !tails.Better(labelTask, late, early) || tails.Better(labelTask, early, late) {
		t.Error("the AUC beat a much lower loss")
	}
	if tails.Better(labelTask, similar, early) || tails.Better(labelTask, otherRows, early) {
		t.Error("a similar loss, or a loss on other rows, beat the AUC")
	}
	if usual.Better(labelTask, late, early) {
		t.Error("other jobs choose another round")
	}
}
