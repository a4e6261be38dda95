package gate

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// recorded is a predictor whose outputs are its inputs.
type recorded struct{}

func (recorded) Predict(x, outputs []float32) { copy(outputs, x) }

// hear returns a Recorder that has recorded the given logits, in rows of the given width.
func hear(width int, logits ...float32) *Recorder {
	l := &Recorder{Predictor: recorded{}, width: width, rowsLeft: maxRecorded / width}
	l.Predict(logits, make([]float32, len(logits)))
	return l
}

// logits returns the logits of the probabilities, repeated ten times.
func logits(probabilities ...float64) (all []float32) {
	for _, p := range probabilities {
		all = append(all, float32(math.Log(p/(1-p))))
	}
	return slices.Repeat(all, 10)
}

func TestDistanceIsTheUnexplainedShare(t *testing.T) {
	nan := float32(math.NaN())
	for name, c := range map[string]struct {
		width         int
		full, variant []float32
		want          uint32
	}{
		"equal": {1, logits(.1, .3), logits(.1, .3), 1},
		// The variance is 0.01, and the mean squared difference is 0.1²/2.
		"shrunk":            {1, logits(.1, .3), logits(.1, .2), 500_000},
		"shrunk and rare":   {1, logits(.0001, .0003), logits(.0001, .0002), 500_000},
		"constant":          {1, logits(.01, .03), logits(.02, .02), 1_000_000},
		"no number":         {1, logits(.1, .3), append(logits(.1, .3)[1:], nan), 1_000_000},
		"both constant":     {1, logits(.1, .1), logits(.1, .1), 1},
		"too few rows":      {1, logits(.1, .3)[:9], logits(.1, .2)[:9], 0},
		"one class further": {2, pairs(logits(.6, .8)), pairs(logits(.6, .7)), 500_000},
	} {
		got := DistanceBetween(hear(c.width, c.full...), hear(c.width, c.variant...)).Millionths()
		if math.Abs(float64(got)-float64(c.want)) > float64(c.want)/1e5 {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// pairs converts each binary logit to an equivalent pair of two-class logits.
func pairs(logits []float32) (all []float32) {
	for _, z := range logits {
		all = append(all, 0, z)
	}
	return all
}

func TestAListenerKeepsFewAnswers(t *testing.T) {
	l := hear(1000, make([]float32, 600*1000)...)
	l.Predict(make([]float32, 1000), make([]float32, 1000))
	if len(l.predictions) != 524*1000 {
		t.Errorf("it has %d answers", len(l.predictions))
	}
}

// Each node's predictions are constant, so they have a variance only across nodes. The third node
// runs an older version.
func TestDistancesOfNodesAddUp(t *testing.T) {
	l := Layout{Models: 1, Variants: 3, Outputs: 1}
	sum := make([]int64, l.Len())
	for _, p := range [][2]float64{{.0001, .0001}, {.0003, .0002}} {
		full := hear(1, logits(p[0])...)
		own := Scalars([]Distance{DistanceBetween(full, full),
			DistanceBetween(full, hear(1, logits(p[1])...))})
		if err := l.Check(own, 1); err != nil {
			t.Fatal(err)
		}
		for i, n := range own {
			sum[i] += n
		}
	}
	if err := l.Check(sum, 3); err != nil {
		t.Fatal(err)
	}
	if got := l.Read(sum, 2); got[0] != 0 || got[1] != 1 || got[2] < 499_990 || got[2] > 500_010 {
		t.Errorf("distances %v, want 0, 1 and a half", got)
	}
	for _, got := range [][]uint32{l.Read(sum, 3), l.Read(make([]int64, l.Len()), 1)} {
		if slices.Max(got) != 0 {
			t.Errorf("distances %v of too few nodes", got)
		}
	}
	for at, bad := range map[int]int64{0: 4, 1: 1, 2: -1, 6: 1 << 24, l.Len() - 1: -1} {
		wrong := slices.Clone(sum)
		wrong[at] = bad
		if l.Check(wrong, 3) == nil {
			t.Errorf("scalar %d may be %d", at, bad)
		}
	}
}

func TestLimitsAreExact(t *testing.T) {
	sums := func(loss int64) *model.Evaluation { return &model.Evaluation{Examples: 1000, Loss: loss} }
	for _, c := range []struct {
		kind          schemas.Kind
		full, variant int64
		distance      uint32
		gate          int64
		want          string
	}{
		{schemas.Boolean, 0, 0, 10_000, 2000, ""},
		{schemas.Boolean, 0, 0, 10_001, 2000, "agreement 0.9899; the gate wants 0.9900"},
		{schemas.Numeric, 0, 0, 10_001, 2000, "agreement"},
		// The gate allows 1 % of 400 nats, plus 3 for random variation.
		{schemas.Boolean, 400 * nat, 407 * nat, 0, 2000, ""},
		{schemas.Boolean, 400 * nat, 407*nat + 1, 0, 2000, "cross entropy 0.4070 against 0.4000"},
		{schemas.Category, 400 * nat, 408 * nat, 1, 2000, "cross entropy"},
		{schemas.ID, 400 * nat, 408 * nat, 0, 2000, "cross entropy"},
		{schemas.Numeric, 400 * nat, 408 * nat, 1, 2000, ""},
		// The 1 % is taken of at least 50 nats.
		{schemas.Boolean, nat, 9 * nat / 2, 0, 2000, ""},
		{schemas.Boolean, nat, 9*nat/2 + 1, 0, 2000, "cross entropy"},
		{schemas.Boolean, nat, nat, 1, 0, ""},
		{schemas.Boolean, nat, 9000 * nat, million, million, ""},
	} {
		got := Violation(task.ByKind(c.kind), model.VariantInt8, sums(c.full), sums(c.variant),
			c.distance, c.gate)
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
	for distance, passes := range map[uint32]bool{100_000: true, 100_001: false} {
		got := Violation(task.ForClasses(1), model.VariantStudent, sums(0), sums(0),
			distance, 10_000)
		if got == "" != passes {
			t.Errorf("a student at %d: %q", distance, got)
		}
	}
}

const nat = eval.LossUnit
