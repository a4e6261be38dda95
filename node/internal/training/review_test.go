package training

import (
	"fmt"
	"math"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewing returns a task that compares a model with the served one. A variant is listed between
// the two candidates.
func (b *testTrainer) reviewing(served *model.Model) *choirv1.Task {
	return b.task(func(t *choirv1.Task) {
		t.Kind = choirv1.RoundKind_ROUND_KIND_EVALUATE
		t.Candidates = [][]byte{t.Model, b.publish(fedtest.Quantised(b.t)), b.publish(served)}
		t.Reviewed, t.AgainstServed = []uint32{0, 2}, true
	})
}

func (b *testTrainer) read(u *fedavg.Update) *review.Review {
	b.t.Helper()
	layout := review.Layout{Schema: nodetest.Schema(b.t), Models: 2, Served: true}
	r, err := layout.Read(u.Scalars, 1, 1)
	if err != nil || r == nil {
		b.t.Fatalf("review %v: %v", r, err)
	}
	return r
}

// The review's age bands cover all validation rows, and its gain covers only those in the
// evaluation window. The evaluations are the same as in a round without a review.
func TestAReviewCoversAllRowsAndComparesTheNewest(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 100, 300)
	task := b.reviewing(nodetest.Model(t, "toy", 2))
	task.JudgeWindow = &choirv1.RowWindow{AtMs: math.MaxInt64 / 2, NewestPpm: 250_000}
	u := b.do(task)
	task.Reviewed, task.AgainstServed = nil, false
	e := b.do(task).Evaluations
	if fmt.Sprint(u.Evaluations) != fmt.Sprint(e) || e[0].Examples < 1 || e[0].Examples > 150 {
		t.Fatalf("the evaluations of %d rows differ with a review", e[0].Examples)
	}
	r := b.read(u)
	var rows, validation int64
	for band, n := range r.Rows {
		rows, validation = rows+n, validation+r.Models[1].Ages[band].Count
	}
	gain, want := r.Models[0].Gain, float64(e[2].Loss-e[0].Loss)/(1<<20)/float64(e[0].Examples)
	if got := math.Ldexp(gain.Mean(), int(r.Exponent)); rows != 400 || validation != 300 ||
		gain.Count != e[0].Examples || math.Abs(got-want) > 1e-5 || want == 0 {
		t.Errorf("%d rows, %d for validation; a gain of %v on %d, want %v on %d", rows, validation, got,
			gain.Count, want, e[0].Examples)
	}
}

// The served model has a smaller range of ages, so it would reject some of the job's rows.
func TestAServedModelOfAnOlderSchemaIsMeasuredOnAllRows(t *testing.T) {
	t.Parallel()
	b, older := newTestTrainer(t, "node-01", 10, 100), nodetest.Schema(t)
	older.Columns[0].Max, older.Columns[0].Required = 70, true
	task := b.reviewing(nodetest.ModelOf(t, older, "toy", 2))
	u := b.do(task)
	if n := b.read(u).Models[0].Gain.Count; n != 100 || u.Evaluations[2].Examples != 100 {
		t.Errorf("%d rows are compared, and %d evaluated", n, u.Evaluations[2].Examples)
	}
	task.Reviewed, task.AgainstServed = nil, false
	if got := b.do(task).Evaluations[2]; fmt.Sprint(got) != fmt.Sprint(u.Evaluations[2]) {
		t.Errorf("without a review %d rows are evaluated", got.Examples)
	}
	older.Name = "another"
	_, err := b.work(t.Context(), b.reviewing(nodetest.ModelOf(t, older, "toy", 2)))
	nodetest.WantError(t, err, "differs from the job's")
}

func TestMalformedReviewsAreDeclined(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 10, 10)
	for _, reviewed := range [][]uint32{nil, {0}, {1, 2}, {0, 0}, {0, 2, 1}, {0, 3}, {0, 1 << 31}} {
		task := b.reviewing(nodetest.Model(t, "toy", 2))
		task.Reviewed = reviewed
		_, err := b.work(t.Context(), task)
		nodetest.WantError(t, err, "models to compare")
	}
}

// The 20 rows of a day are equal, so they are worth about one observation.
func TestAReviewCountsDays(t *testing.T) {
	t.Parallel()
	variances := func(splitBy string) (gain, loss float64) {
		b, s := newTestTrainer(t, "shop", 1, 0), nodetest.ParseSchema(t, `{"name":"s","unit":"row",
			"label":"y","columns":[{"name":"at","kind":"time"},{"name":"x","kind":"numeric","max":99},
			{"name":"y","kind":"boolean"}]}`)
		b.Tables, s.SplitBy = storetest.Tables(t, t.TempDir()), splitBy
		table, text := fedtest.Must(b.Tables.SetSchema("", s)), "at,x,y\n"
		for i := range 400 {
			text += fmt.Sprintf("2020-03-%02d,%d,%d\n", 1+i/20, i/20*7%20, i/40%2)
		}
		storetest.Import(t, table, store.Train, "at,x,y\n2020-01-01,0,0\n2020-01-02,20,1\n")
		storetest.Import(t, table, store.Validation, text)
		round := b.task(func(t *choirv1.Task) {
			t.Kind, t.Job.Schema = choirv1.RoundKind_ROUND_KIND_STATISTICS, s.Encode()
		})
		stats := fedtest.Must(schemas.NewStatistics(s, b.do(round).Scalars))
		for seed := range uint64(2) {
			network := b.lastJob.Network
			round.Candidates = append(round.Candidates, b.publish(&model.Model{Name: "toy", Schema: s,
				Variant: "float32", Network: network, Statistics: stats, Params: network.Initial(seed)}))
		}
		round.Kind, round.Model = choirv1.RoundKind_ROUND_KIND_EVALUATE, round.Candidates[0]
		round.Reviewed, round.AgainstServed = []uint32{0, 1}, true
		layout := review.Layout{Schema: s, Models: 2, Served: true}
		r := fedtest.Must(layout.Read(b.do(round).Scalars, 1, 1))
		var all eval.Moments
		for _, band := range r.Models[0].Ages {
			all = all.Plus(band)
		}
		unit := math.Ldexp(1, 2*int(r.Exponent))
		return unit * r.Models[0].Gain.Variance(), unit * all.Variance()
	}
	rowGain, rowLoss := variances("")
	dayGain, dayLoss := variances("1d")
	gain, loss := dayGain/rowGain, dayLoss/rowLoss
	if !(math.Abs(gain-20*20./19) < .01 && loss > 10 && loss < 40) {
		t.Errorf("days multiply the variance of the gain by %v, and of the loss by %v", gain, loss)
	}
}
