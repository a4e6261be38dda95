package acceptance

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// answers returns the measurement of a model that predicts each of n rows correctly with
// probability right.
func answers(rng *rand.Rand, labelTask task.Task, outputs, n int, right float64) measurement {
	r := measurement{metric: labelTask.Figures()[0]}
	out, y := make([]float32, n*outputs), make([]float32, n)
	for row := range y {
		label := rng.IntN(2)
		y[row] = float32(label)
		if rng.Float64() >= right {
			label = 1 - label
		}
		if outputs == 1 {
			out[row] = float32(2*label-1) + rng.Float32()
		} else {
			out[row*outputs+label] = 3
		}
		r.losses = append(r.losses, float32(model.CrossEntropy(out[row*outputs:][:outputs], y[row])))
	}
	if n > 0 {
		sums := labelTask.Measure(out, y)
		r.value = fromMillionths(task.Values(labelTask, &sums)[0])
	}
	return r
}

func refuses(now, before measurement) bool {
	_, _, _, worse := now.clearlyWorse(before, minZScore)
	return worse
}

// A release counts as worse only if the difference is statistically significant and large enough
// for a user to notice.
func TestClearlyWorse(t *testing.T) {
	tier.Long.Require(t)
	const trials = 100
	for name, c := range map[string]struct {
		rows            int
		before, now     float64
		minimum, atMost int // bounds on the number of rejections
	}{
		"equal":           {400, .8, .8, 0, trials / 50},
		"better":          {400, .8, .9, 0, 0},
		"much worse":      {400, .9, .7, trials * 99 / 100, trials},
		"few rows":        {40, .9, .1, trials, trials},
		"two rows":        {2, 1, 0, 0, 0},
		"nobody sees it":  {100_000, .9, .898, 0, trials / 50},
		"no row at all":   {0, .9, .1, 0, 0},
		"equally perfect": {400, 1, 1, 0, 0},
	} {
		for _, outputs := range []int{1, 3} {
			labelTask := task.ForClasses(outputs)
			rng, refused := rand.New(rand.NewPCG(1, uint64(outputs))), 0
			trials := trials
			if c.rows > 1000 {
				trials = 10
			}
			for range trials {
				before := answers(rng, labelTask, outputs, c.rows, c.before)
				if refuses(answers(rng, labelTask, outputs, c.rows, c.now), before) {
					refused++
				}
			}
			if refused < c.minimum || refused > c.atMost {
				t.Errorf("%s, %d outputs: %d of %d are refused", name, outputs, refused, trials)
			}
		}
	}
	rng, labelTask := rand.New(rand.NewPCG(1, 2)), task.ForClasses(1)
	if refuses(answers(rng, labelTask, 1, 400, .1), answers(rng, labelTask, 1, 401, .9)) {
		t.Error("models are compared on different rows")
	}
}

// Only a few nodes in a thousand reject an equally good release, and nearly all reject a much worse
// one, however few rows they have. Both models share each row's noise, and each also has
// independent errors.
func TestRatesOfRefusal(t *testing.T) {
	tier.Long.Require(t)
	const nodes = 2000
	for _, rows := range []int{5, 10, 20, 40, 67, 300} {
		for _, tail := range []float64{0, 1} { // with 1, rows vary in scale, as prices do
			rng := rand.New(rand.NewPCG(uint64(rows), 1))
			rate := func(off float64) (refused int) {
				for range nodes {
					var before, now measurement
					for range rows {
						scale, noise := math.Exp(tail*rng.NormFloat64()), rng.NormFloat64()
						a, b := scale*(noise+rng.NormFloat64()), scale*(noise+rng.NormFloat64())+off
						before.losses = append(before.losses, float32(a*a))
						now.losses = append(now.losses, float32(b*b))
					}
					if refuses(now, before) {
						refused++
					}
				}
				return refused
			}
			equal, worse := rate(0), rate(189/2.8*math.Sqrt2)
			t.Logf("%d rows, tail %v: %d of %d refuse an equal release, %d a worse one", rows, tail, equal,
				nodes, worse)
			if equal > nodes*6/1000 || worse < nodes*95/100 {
				t.Errorf("%d rows, tail %v: %d and %d", rows, tail, equal, worse)
			}
		}
	}
}

// A shop with a different base rate can have a higher loss under a release that ranks its rows
// better.
func TestABetterMetricIsNotRefused(t *testing.T) {
	rng, labelTask := rand.New(rand.NewPCG(1, 2)), task.ForClasses(1)
	before, now := answers(rng, labelTask, 1, 400, .9), answers(rng, labelTask, 1, 400, .5)
	now.value, before.value = before.value, now.value
	if refuses(now, before) {
		t.Errorf("AUC %v is refused for %v", *now.value, *before.value)
	}
}

func TestAlone(t *testing.T) {
	schema := nodetest.Schema(t)
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Local:        fedavg.LocalSettings{Epochs: 1, Batch: 4, LearningRate: .1},
	})
	if err != nil {
		t.Fatal(err)
	}
	spec := &choirv1.JobSpec{Name: "job", Schema: schema.Encode(), Algorithm: algorithm,
		WeightCap: 100, Seed: 1}
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	budget, _ := examples.NewBudget("64MiB", 0)
	rows := func(train, validation int) *examples.Reader { // in these rows, members buy
		s := storetest.New(t, t.TempDir(), 0)
		for part, n := range map[store.Part]int{store.Train: train, store.Validation: validation} {
			csv := nodetest.Header
			for i := range n {
				csv += fmt.Sprintf("%d,%d,%s,%d,%d\n", i%100, i, schema.Columns[2].Categories[i%3],
					i%2, i%2)
			}
			if n > 0 {
				storetest.Import(t, s, part, csv)
			}
		}
		r, err := examples.NewPool(budget).Background(s, job.Schema)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Close)
		return r
	}
	same := rows(200, 100)
	digests := map[string]bool{}
	for _, patience := range []uint32{0, 0, 3} {
		digest, err := digestOf(&job, &choirv1.JobSpec{Rounds: 20, Patience: patience}, same)
		if err != nil {
			t.Fatal(err)
		}
		digests[digest] = true
	}
	if len(digests) != 2 {
		t.Errorf("two rules for stopping give %d digests", len(digests))
	}
	steps := 0
	local, got, err := TrainLocal(t.Context(), &job, spec, rows(200, 100), func() { steps++ })
	if err != nil || got == nil || *got < .99 {
		t.Errorf("AUC %v, %v", got, err)
	}
	checkFolds(t, local, same)
	if passes := steps / 50; steps%50 != 0 || passes <= 10 || passes > 100 {
		t.Errorf("%d steps", steps)
	}
	_, got, err = TrainLocal(t.Context(), &job, spec, rows(200, 1), func() {})
	if got != nil || err != nil {
		t.Errorf("one row gives AUC %v, %v", got, err)
	}
	if _, _, err = TrainLocal(t.Context(), &job, spec, rows(0, 100), func() {}); err == nil {
		t.Error("nothing to train on, and no error")
	}
	ctx, stop := context.WithCancel(t.Context())
	_, _, err = TrainLocal(ctx, &job, spec, rows(200, 100), stop)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("stopped: %v", err)
	}
}

// A recommender's metrics are small, and so are their standard errors.
func TestASmallShareThatVanishesIsRefused(t *testing.T) {
	const rows = 30
	at := func(key string, loss float32, share float64) measurement {
		return measurement{metric: task.Figure{Key: key}, value: &share,
			losses: slices.Repeat([]float32{loss, loss + .1}, rows/2)}
	}
	for _, c := range []struct {
		key         string
		before, now float64
		want        bool
	}{{"ndcg@10", .08, 0, true}, {"ndcg@10", .08, .06, false}, {"auc", 1, .92, false}} {
		if got := refuses(at(c.key, 6, c.now), at(c.key, 3, c.before)); got != c.want {
			t.Errorf("%+v: refused %v", c, got)
		}
	}
}
