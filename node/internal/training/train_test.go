package training

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// testTrainer is a trainer with rows of the toy schema, and models to fetch.
type testTrainer struct {
	*Trainer
	store  *store.Store // the trainer's only table
	t      testing.TB
	models map[string][]byte
}

func newTestTrainer(t testing.TB, name string, train, validation int) *testTrainer {
	t.Helper()
	tables := storetest.Tables(t, t.TempDir())
	s := storetest.Fill(t, tables.Main(), train)
	b := &testTrainer{t: t, store: s, models: map[string][]byte{}}
	if validation > 0 {
		storetest.Import(t, s, store.Validation, nodetest.CSV(validation))
	}
	b.Trainer = &Trainer{Tables: tables, Name: name, Examples: usualPool(),
		Fetch: func(_ context.Context, id []byte, _ *jobspec.Job) ([]byte, error) {
			body, ok := b.models[string(id)]
			if !ok {
				return nil, fmt.Errorf("blob %x is nowhere", id)
			}
			return body, nil
		}}
	return b
}

func usualPool() *examples.Pool {
	budget, _ := examples.NewBudget("", 0)
	return examples.NewPool(budget)
}

// publish makes a model available to fetch.
func (b *testTrainer) publish(m *model.Model) []byte {
	b.t.Helper()
	body, id := nodetest.Encode(b.t, m)
	b.models[string(id[:])] = body
	return id[:]
}

// task returns a task to train the toy model.
func (b *testTrainer) task(change func(*choirv1.Task)) *choirv1.Task {
	t := &choirv1.Task{
		Key: &choirv1.RoundKey{Job: "job", Round: 1}, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN,
		Job: fedtest.ToyJob(b.t), Seed: 42,
		Model: b.publish(nodetest.Model(b.t, "toy", 1)),
	}
	if change != nil {
		change(t)
	}
	return t
}

// work returns a copy of the trainer's update.
func (b *testTrainer) work(
	ctx context.Context, t *choirv1.Task,
) (copied *fedavg.Update, err error) {
	err = b.Trainer.Work(ctx, NewTask(t), func(u *fedavg.Update, e updatecodec.Encoding) error {
		copied = u.Clone()
		_, err := e.Encode(fedavg.Header{}, u)
		return err
	})
	return copied, err
}

func (b *testTrainer) do(t *choirv1.Task) *fedavg.Update {
	b.t.Helper()
	u, err := b.work(b.t.Context(), t)
	if err != nil {
		b.t.Fatal(err)
	}
	return u
}

// bytesOf returns the encoding of an update that would be signed.
func bytesOf(u *fedavg.Update) string { return string((&fedavg.Payload{Update: *u}).Encode()) }

// Two rows, computed by hand. age is in [0, 100], so 25 and 50 are 1/4 and 1/2 of the grid of 2^22.
// The sum is 3/4, the sum of squares 1/16 + 1/4 = 5/16, and no value is at the minimum. size is in
// [-1, 1]: -1 becomes 0, which is the minimum, and the other value is missing.
func TestStatisticsByHand(t *testing.T) {
	t.Parallel()
	schema := nodetest.ParseSchema(t, `{"name":"hand","unit":"row","label":"y","columns":[
		{"name":"age","kind":"numeric","min":0,"max":100},{"name":"colour","kind":"category","categories":["red","green","blue"]},
		{"name":"y","kind":"boolean"},{"name":"size","kind":"numeric","min":-1,"max":1},{"name":"member","kind":"boolean"}]}`)
	tables := storetest.Tables(t, t.TempDir())
	s := tables.Main()
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, s, store.Train,
		"age,colour,size,member,y\n25,blue,-1,yes,true\n50,red,,no,false\n")
	// Validation rows must not affect the statistics.
	storetest.Import(t, s, store.Validation, "age,colour,size,member,y\n99,green,1,yes,true\n")
	w := &testTrainer{Trainer: &Trainer{Tables: tables, Name: "node-01", Examples: usualPool()},
		t: t}
	job := fedtest.ToyJob(t)
	job.Schema = schema.Encode()
	task := &choirv1.Task{Kind: choirv1.RoundKind_ROUND_KIND_STATISTICS, Job: job}
	const one = 1 << 22
	for limit, want := range map[int64][]int64{
		100: {2, 0, one * 3 / 4, one * 5 / 16 /**/, 1, 0, 1 /**/, 1, 1, 0, 0 /**/, 2, 1 /**/, 2, 1},
		1:   {1, 0, one / 4, one / 16 /**/, 0, 0, 1 /**/, 1, 1, 0, 0 /**/, 1, 1 /**/, 1, 1},
	} {
		job.WeightCap = limit
		u, err := w.work(t.Context(), task)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(u.Scalars, want) || u.Weight != min(2, limit) || u.Vectors != nil ||
			u.Evaluations != nil {
			t.Errorf("cap %d: %+v, want %v", limit, u, want)
		}
	}
}

// The seed, the round and the node's name determine an update exactly, whatever the node did
// before.
func TestTrainingIsDeterministic(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 40, 10)
	first := bytesOf(b.do(b.task(nil)))
	if bytesOf(b.do(b.task(nil))) != first {
		t.Error("the same task again gives another update")
	}
	if fresh := newTestTrainer(t, "node-01", 40, 10); bytesOf(fresh.do(fresh.task(nil))) != first {
		t.Error("the same task and data elsewhere give another update")
	}
	other := newTestTrainer(t, "node-02", 40, 10)
	for name, u := range map[string]*fedavg.Update{
		"another seed":  b.do(b.task(func(t *choirv1.Task) { t.Seed++ })),
		"another round": b.do(b.task(func(t *choirv1.Task) { t.Key.Round++ })),
		"another node":  other.do(other.task(nil)),
		"another model": b.do(b.task(func(t *choirv1.Task) {
			t.Model = b.publish(nodetest.Model(b.t, "toy",
				2))
		})),
		"other epochs": b.do(b.task(fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.Epochs++ }))),
	} {
		if bytesOf(u) == first {
			t.Errorf("%s gives the same update", name)
		}
	}
	if bytesOf(b.do(b.task(nil))) != first {
		t.Error("the same task after others gives another update")
	}
}

// The norm of the integers is at most the clip norm, and close to it if the update was clipped.
func TestUpdatesAreClipped(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 200, 0)
	norm := func(clip float64) float64 {
		u := b.do(b.task(fedtest.WithSettings(func(s *fedavg.Settings) {
			s.Privacy.Clip,
				s.Local.Epochs = clip, 5
		})))
		var squared float64
		for _, q := range u.Vectors[0] {
			squared += float64(q) * float64(q)
		}
		grid := codec.Grid{Range: 4}
		if clip > 0 && squared > float64(grid.ClipSquared(clip)) {
			t.Errorf("clip %v: squared norm %v of the integers exceeds %d", clip, squared,
				grid.ClipSquared(clip))
		}
		return math.Sqrt(squared) * grid.Step()
	}
	free := norm(0)
	for _, share := range []float64{2, 0.5, 0.01} {
		clip := share * free
		got := norm(clip)
		if want := min(clip, free); got > want*(1+1e-9) || got < want*0.999 {
			t.Errorf("free norm %v, clipped to %v: %v", free, clip, got)
		}
	}
	step := codec.Grid{Range: 4}.Step()
	if got := norm(step); got > step { // clipping to one grid step leaves almost nothing
		t.Errorf("norm %v, want at most %v", got, step)
	}
}

func TestWeightIsCapped(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 40, 10)
	for limit, want := range map[int64]int64{1000: 40, 40: 40, 39: 39, 1: 1} {
		u := b.do(b.task(func(t *choirv1.Task) { t.Job.WeightCap = limit }))
		if u.Weight != want {
			t.Errorf("weight %d under a cap of %d", u.Weight, limit)
		}
		u = b.do(b.task(func(t *choirv1.Task) {
			t.Job.WeightCap, t.Kind, t.Candidates = limit, choirv1.RoundKind_ROUND_KIND_EVALUATE,
				[][]byte{t.Model}
		}))
		if u.Weight != min(10, limit) {
			t.Errorf("weight %d of an evaluation under a cap of %d", u.Weight, limit)
		}
	}
}

// The node evaluates the received model on its validation split.
func TestEvaluationIsOfTheReceivedModel(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 40, 25)
	rows, err := b.store.Rows(store.Validation)
	if err != nil {
		t.Fatal(err)
	}
	m, m2 := nodetest.Model(t, "toy", 1), nodetest.Model(t, "toy", 2)
	same := func(got model.Evaluation, m *model.Model) {
		t.Helper()
		if want := m.Evaluate(rows); fmt.Sprint(got) != fmt.Sprint(want) || got.Examples != 25 {
			t.Errorf("evaluation %+v, want %+v", got, want)
		}
	}
	u := b.do(b.task(nil))
	same(u.Evaluations[0], m)
	u = b.do(b.task(func(t *choirv1.Task) {
		t.Kind, t.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE,
			[][]byte{b.publish(m2), b.publish(m), b.publish(fedtest.Quantised(b.t))}
	}))
	if len(u.Evaluations) != 3 || u.Vectors != nil || u.Scalars != nil {
		t.Fatalf("%d evaluations", len(u.Evaluations))
	}
	same(u.Evaluations[0], m2)
	same(u.Evaluations[1], m)
	same(u.Evaluations[2], fedtest.Quantised(t))
}

// A node without validation rows, or with a single class, trains like any other.
func TestNodesWithUnevenDataTrain(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 30, 0)
	u := b.do(b.task(nil))
	if e := u.Evaluations[0]; e.Examples != 0 || e.Positives != nil || u.Weight != 30 {
		t.Errorf("evaluation %+v, weight %d", e, u.Weight)
	}
	u = b.do(b.task(func(t *choirv1.Task) {
		t.Kind,
			t.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{t.Model}
	}))
	if u.Weight != 1 || u.Evaluations[0].Examples != 0 {
		t.Errorf("an evaluation of nothing: %+v", u)
	}
	b = newTestTrainer(t, "node-01", 0, 0)
	storetest.Import(t, b.store, store.Train, nodetest.Header+strings.Repeat("30,100,red,1,1\n", 20))
	storetest.Import(t, b.store, store.Validation,
		nodetest.Header+strings.Repeat("30,100,red,1,1\n", 5))
	u = b.do(b.task(nil))
	if e := u.Evaluations[0]; e.Examples != 5 ||
		!slices.Equal(e.Negatives, make([]int64, eval.Bins)) || slices.Max(u.Vectors[0]) == 0 {
		t.Errorf("one class: %+v", u)
	}
}

// Rows imported between two rounds count in the second one.
func TestImportedRowsCountInTheNextRound(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 10, 4)
	before := b.do(b.task(nil))
	storetest.Import(t, b.store, store.Train, nodetest.CSV(7))
	storetest.Import(t, b.store, store.Validation, nodetest.CSV(2))
	after := b.do(b.task(nil))
	if before.Weight != 10 || after.Weight != 17 || after.Evaluations[0].Examples != 6 {
		t.Errorf("weights %d and %d, %d examples", before.Weight, after.Weight,
			after.Evaluations[0].Examples)
	}
}

// If training diverges, it returns an error and leaves no state behind; the next training works.
func TestRunawayTrainingIsAnError(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 40, 10)
	want := bytesOf(b.do(b.task(nil)))
	for _, rate := range []float64{1e30, 1e38, math.MaxFloat64} {
		_, err := b.work(t.Context(),
			b.task(fedtest.WithSettings(func(s *fedavg.Settings) {
				s.Local.LearningRate,
					s.Local.Epochs = rate, 20
			})))
		nodetest.WantError(t, err, "lower the learning rate")
	}
	for _, rate := range []float64{10, 1e3, 1e6} { // may saturate the grid, and stays within the clip
		u, err := b.work(t.Context(),
			b.task(fedtest.WithSettings(func(s *fedavg.Settings) {
				s.Local.LearningRate,
					s.Local.Epochs = rate, 20
			})))
		if err != nil {
			nodetest.WantError(t, err, "lower the learning rate")
			continue
		}
		shape := fedavg.Shape{Vectors: []int{b.trainerSize()}, Evaluations: 1, WeightCap: 100,
			ClipSquared: codec.Grid{Range: 4}.ClipSquared(1)}
		if err := u.Check(shape); err != nil {
			t.Errorf("rate %v: %v", rate, err)
		}
	}
	if bytesOf(b.do(b.task(nil))) != want {
		t.Error("what ran away left something behind")
	}
}

func (b *testTrainer) trainerSize() int { return nodetest.Model(b.t, "toy", 1).Network.Size() }

// An invalid task, which no honest coordinator would send, causes an error and never a panic.
func TestBadTasksAreRefused(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 10, 4)
	otherSchema := nodetest.Schema(t)
	otherSchema.Columns[0].Max = 130
	foreign := nodetest.ModelOf(t, otherSchema, "toy", 1)
	for name, c := range map[string]struct {
		change func(*choirv1.Task)
		say    string
	}{
		"no job":    {func(t *choirv1.Task) { t.Job = nil }, "no job"},
		"empty job": {func(t *choirv1.Task) { t.Job = &choirv1.JobSpec{} }, "weight_cap is 0"},
		"negative cap": {func(t *choirv1.Task) { t.Job.WeightCap = -5 },
			"job job: weight_cap is -5; expected 1 to"},
		"huge cap": {func(t *choirv1.Task) { t.Job.WeightCap = 1 << 40 }, "weight_cap is"},
		"range negative": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Compression.Range = -1 }),
			"range is -1"},
		"clip negative": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Privacy.Clip = -1 }),
			"clip is -1"},
		"epochs without end": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.Epochs = 1 << 30 }),
			"job job: local: epochs is 1073741824; expected at most 1000"},
		"negative batch": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.Batch = -1 }),
			"batch"},
		"huge batch": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.Batch = 1 << 30 }),
			"batch"},
		"rate negative": {fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.LearningRate = -1 }),
			"learning_rate is -1"},
		"no JSON": {func(t *choirv1.Task) { t.Job.Algorithm = []byte("{") }, "algorithm: "},
		"no schema": {func(t *choirv1.Task) { t.Job.Schema = nil },
			"neither a schema nor examples"},
		"another schema": {func(t *choirv1.Task) { t.Job.Schema = otherSchema.Encode() },
			"schema toy, which does not match this node's data"},
		"unknown kind": {func(t *choirv1.Task) { t.Kind = 77 },
			"does not support rounds of kind 77"},
		"no kind":            {func(t *choirv1.Task) { t.Kind = 0 }, "does not support rounds"},
		"no model":           {func(t *choirv1.Task) { t.Model = nil }, "is nowhere"},
		"model of no one":    {func(t *choirv1.Task) { t.Model = make([]byte, 32) }, "is nowhere"},
		"model that is none": {func(t *choirv1.Task) { b.models["x"] = []byte("x"); t.Model = []byte("x") }, "model 78: "},
		"model of other data": {func(t *choirv1.Task) { t.Model = b.publish(foreign) },
			"is for schema toy, which differs from the job's"},
		"model in int8": {func(t *choirv1.Task) { t.Model = b.publish(fedtest.Quantised(b.t)) },
			"no float parameters"},
		"no candidates": {func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_EVALUATE },
			"0 candidates to evaluate"},
		"many candidates": {func(t *choirv1.Task) {
			t.Kind, t.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE,
				slices.Repeat([][]byte{t.Model}, 17)
		}, "17 candidates to evaluate; expected 1 to 16"},
	} {
		t.Run(name, func(t *testing.T) {
			u, err := b.work(t.Context(), b.task(c.change))
			nodetest.WantError(t, err, c.say)
			if u != nil {
				t.Errorf("an update beside the error: %v", u)
			}
		})
	}
}

func TestNodeWithoutExamples(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 0, 5)
	_, err := b.work(t.Context(), b.task(nil))
	nodetest.WantError(t, err, "no training examples; import training data")
	_, err = b.work(t.Context(), b.task(func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS }))
	nodetest.WantError(t, err, "no training examples; import training data")
	u := b.do(b.task(func(t *choirv1.Task) {
		t.Kind,
			t.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{t.Model}
	}))
	if u.Evaluations[0].Examples != 5 {
		t.Errorf("it can still evaluate: %+v", u)
	}
	w := &testTrainer{Trainer: &Trainer{Tables: storetest.Tables(t, t.TempDir()),
		Examples: usualPool()}, t: t}
	_, err = w.work(t.Context(), b.task(nil))
	nodetest.WantError(t, err, "uses schema toy, but this node has no data")
}

// A node that stops during training stops before the next step and sends nothing.
func TestStoppingEndsTraining(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 100, 4)
	ctx, cancel := context.WithCancel(t.Context())
	steps := 0
	b.Pause = func() {
		if steps++; steps == 3 {
			cancel()
		}
	}
	u, err := b.work(ctx, b.task(fedtest.WithSettings(func(s *fedavg.Settings) { s.Local.Epochs = 1000 })))
	if u != nil || !errors.Is(err, context.Canceled) || steps != 3 {
		t.Errorf("update %v, error %v after %d steps", u, err, steps)
	}
}

// The next training uses an example from feedback.
func TestFeedbackIsLearntFrom(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 10, 4)
	before := bytesOf(b.do(b.task(nil)))
	if err := b.store.AddExample("p", schemas.Row{30, 1, 0, 1, 1}, time.Now()); err != nil {
		t.Fatal(err)
	}
	after := b.do(b.task(nil))
	if after.Weight != 11 || bytesOf(after) == before {
		t.Errorf("weight %d, want 11 and another update", after.Weight)
	}
}

// After its schema has grown, a node computes bit-identical updates for a job with the older
// schema.
func TestGrownNodeTrainsAsBefore(t *testing.T) {
	t.Parallel()
	older, grown := newTestTrainer(t, "node-01", 40, 10), newTestTrainer(t, "node-01", 40, 10)
	if err := grown.store.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*choirv1.Task){
		"statistics": func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS },
		"training":   nil,
		"evaluation": func(t *choirv1.Task) {
			t.Kind,
				t.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{t.Model}
		},
	} {
		if bytesOf(grown.do(grown.task(change))) != bytesOf(older.do(older.task(change))) {
			t.Errorf("%s: another update than before the schema grew", name)
		}
	}
}

// For a job with the older schema, new values count as missing. One of four rows then lacks a
// required value and is skipped. The statistics cover three rows, with ages 0 and 30, and the
// colours red and green.
func TestNewValuesAreMissingInOlderJobs(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 1, 0)
	if err := b.store.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, b.store, store.Train,
		nodetest.Header+"140,1,green,1,1\n30,2,pink,0,0\n30,1500000,red,0,0\n")
	statistics := b.task(func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS })
	u := b.do(statistics)
	if ages, colours := u.Scalars[0], u.Scalars[8:11]; u.Weight != 3 || ages != 2 ||
		!slices.Equal(colours, []int64{1, 1, 0}) {
		t.Errorf("%d rows, %d ages, colours %v of %v", u.Weight, ages, colours, u.Scalars)
	}
	if u := b.do(b.task(nil)); u.Weight != 3 {
		t.Errorf("an update of %d rows, want 3", u.Weight)
	}
	statistics.Job.MinimumExamples = 4
	_, err := b.work(t.Context(), statistics)
	nodetest.WantError(t, err, "needs at least 4 training examples, but this node has 3")
	statistics.Job.Schema = nodetest.GrownSchema(t).Encode()
	if u := b.do(statistics); u.Weight != 4 {
		t.Errorf("a job of the newer schema counts %d rows, want 4", u.Weight)
	}
}

func TestRoundsUseTheNewestRows(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 50, 30)
	budget, _ := examples.NewBudget("", 20)
	b.Examples = examples.NewPool(budget)
	if u := b.do(b.task(nil)); u.Weight != 20 || u.Evaluations[0].Examples != 20 {
		t.Errorf("%d rows trained and %d were evaluated, want 20", u.Weight, u.Evaluations[0].Examples)
	}
	_, err := b.work(t.Context(), b.task(func(t *choirv1.Task) { t.Job.MinimumExamples = 21 }))
	nodetest.WantError(t, err, "at least 21", "round_rows in this node's configuration is 20")
}

// An update never includes anything learnt from rows that were erased while it was being computed.
func TestErasureRestartsTheRound(t *testing.T) {
	t.Parallel()
	b, without := newTestTrainer(t, "node-01", 50, 0), newTestTrainer(t, "node-01", 50, 0)
	gone, err := b.store.Import(t.Context(), strings.NewReader(nodetest.CSV(7)),
		store.Source{Name: "gone.csv", Part: store.Train})
	if err != nil {
		t.Fatal(err)
	}
	b.Pause = sync.OnceFunc(func() { _, err = b.store.Delete(gone.Import.ID) })
	if bytesOf(b.do(b.task(nil))) != bytesOf(without.do(without.task(nil))) || err != nil {
		t.Errorf("the update is not that of the remaining rows (%v)", err)
	}
}

// Without its trainer an external model predicts NaN, which must not be reported as an evaluation.
func TestExternalCandidateIsNotEvaluatedNatively(t *testing.T) {
	t.Parallel()
	b, toy := newTestTrainer(t, "node-01", 40, 10), nodetest.Model(t, "toy", 1)
	const header = `{"w":{"dtype":"F32","shape":[1],"data_offsets":[0,4]}}`
	path := filepath.Join(t.TempDir(), "start")
	file := append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))),
		header+"\x00\x00\x00\x00"...)
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := model.Architecture{Model: path}.ReadExternal(model.Head{}, toy.Schema.Input(), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	toy.Network, toy.Params, toy.External = m.Network, m.Params, m.External
	_, err = b.work(t.Context(), b.task(func(task *choirv1.Task) {
		task.Kind, task.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{b.publish(toy)}
	}))
	nodetest.WantError(t, err, "an external model does not offer")
}
