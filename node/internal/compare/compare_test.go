package compare

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/slow"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// answers is how a model does that answers each of n rows rightly with some probability.
func answers(rng *rand.Rand, judge task.Task, outputs, n int, right float64) Measured {
	r := Measured{task: judge}
	for i := range groups {
		size := (i+1)*n/groups - i*n/groups
		out, y := make([]float32, size*outputs), make([]float32, size)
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
		}
		r.groups = append(r.groups, judge.Measure(out, y))
	}
	return r
}

// A loss counts if chance hardly explains it and a user would notice it.
func TestClearlyWorse(t *testing.T) {
	slow.Test(t)
	const trials = 100
	for name, c := range map[string]struct {
		rows          int
		before, now   float64
		least, atMost int // refusals
	}{
		"equal":           {400, .8, .8, 0, trials / 50},
		"better":          {400, .8, .9, 0, 0},
		"much worse":      {400, .9, .7, trials * 99 / 100, trials},
		"few rows":        {99, .9, .1, 0, 0},
		"nobody sees it":  {100_000, .9, .898, 0, trials / 50},
		"no row at all":   {0, .9, .1, 0, 0},
		"equally perfect": {400, 1, 1, 0, 0},
	} {
		for outputs, judge := range map[int]task.Task{1: task.ForClasses(1), 3: task.ForClasses(3)} {
			rng, refused := rand.New(rand.NewPCG(1, uint64(outputs))), 0
			trials := trials
			if c.rows > 1000 {
				trials = 10
			}
			for range trials {
				before := answers(rng, judge, outputs, c.rows, c.before)
				if answers(rng, judge, outputs, c.rows, c.now).ClearlyWorse(before) {
					refused++
				}
			}
			if refused < c.least || refused > c.atMost {
				t.Errorf("%s, %d outputs: %d of %d are refused", name, outputs, refused, trials)
			}
		}
	}
	rng, judge := rand.New(rand.NewPCG(1, 2)), task.ForClasses(1)
	if answers(rng, judge, 1, 400, .1).ClearlyWorse(answers(rng, judge, 1, 401, .9)) {
		t.Error("models are compared on different rows")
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
	rows := func(train, validation int) *examples.Reader { // members buy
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
		r, err := examples.NewPool(budget).Aside(s, job.Schema)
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
	got, err := Alone(t.Context(), &job, spec, rows(200, 100), func() { steps++ })
	if err != nil || got == nil || *got < .99 {
		t.Errorf("AUC %v, %v", got, err)
	}
	if passes := steps / 50; steps%50 != 0 || passes <= 10 || passes > 100 {
		t.Errorf("%d steps", steps)
	}
	got, err = Alone(t.Context(), &job, spec, rows(200, 1), func() {})
	if got != nil || err != nil {
		t.Errorf("one row gives AUC %v, %v", got, err)
	}
	if _, err = Alone(t.Context(), &job, spec, rows(0, 100), func() {}); err == nil {
		t.Error("nothing to train on, and no error")
	}
	ctx, stop := context.WithCancel(t.Context())
	_, err = Alone(ctx, &job, spec, rows(200, 100), stop)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("stopped: %v", err)
	}
}
