package updatecodec_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Secure aggregation preserves coarse histograms exactly, and the AUC of common and rare labels to
// three digits.
func TestCoarseTreesUnderMasks(t *testing.T) {
	const train = choirv1.RoundKind_ROUND_KIND_TRAIN
	const schema = `{"name":"s","unit":"row","label":"y","columns":[` +
		`{"name":"a","kind":"numeric","max":9},{"name":"b","kind":"numeric","max":9},` +
		`{"name":"y","kind":"boolean"}]}`
	s := fedavg.Settings{Architecture: model.Architecture{Name: "trees"}}
	exact := maskedJob(t, schema, s).Round(train, 1, 0)
	s.Compression.Histograms = "coarse"
	j := &job{T: t, Job: maskedJob(t, schema, s)}
	r := j.Round(train, 1, 0)
	if got, was := r.TypicalBytes(), exact.TypicalBytes(); got > was/3 {
		t.Errorf("an update has %d bytes, and %d with exact histograms", got, was)
	}
	for _, n := range []int{40, 7, 130, 64, 20} {
		j.rows = append(j.rows, madeUp(j.Schema, n))
	}
	j.statistics()
	client, rng := must(fedavg.NewClient(j.Algorithm))(t), rand.New(rand.NewPCG(1, 2))
	for _, middle := range []float64{0, -6} {
		var updates []*fedavg.Update
		for _, rows := range j.rows {
			x, y := j.model.Statistics.Matrix(rows)
			u := must(client.Update(t.Context(), fedavg.Work{Global: j.model.Params, X: x, Y: y,
				Round: 1}))(t).Clone()
			u.Evaluations = []model.Evaluation{scored(rng, middle)}
			updates = append(updates, u)
		}
		masked, plain := newGroup(t, r, updates...).sum(4), plainSum(t, r.Shape, updates[:4]...)
		next := func(sum *fedavg.Sum) []float32 {
			return must(j.Combine(j.model.Params, nil, fedavg.Counted{Sum: sum, Round: 1}))(t)
		}
		if !slices.Equal(next(masked), next(plain)) {
			t.Error("the masked sum gives another model than the plain one")
		}
		got, want := masked.Evaluations[0].AUC(), plain.Evaluations[0].AUC()
		if !(math.Abs(got-want) < 5e-4) || want < .7 {
			t.Errorf("logits around %v: AUC %v, want %v", middle, got, want)
		}
	}
}

// scored evaluates normally distributed logits centred on middle. The logits of positives are
// higher by 1.
func scored(rng *rand.Rand, middle float64) model.Evaluation {
	e := model.Evaluation{Examples: 2000, Positives: make([]int64, eval.Bins),
		Negatives: make([]int64, eval.Bins)}
	for i := range e.Examples {
		z := middle + rng.NormFloat64() + float64(i%2)
		[][]int64{e.Negatives, e.Positives}[i%2][int((z/(1+math.Abs(z))+1)*eval.Bins/2)]++
	}
	return e
}
