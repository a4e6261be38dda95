package updatecodec_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	columns = `{"name":"s","unit":"row","label":"y","columns":[` +
		`{"name":"a","kind":"numeric","max":9},` +
		`{"name":"b","kind":"category","categories":["p","q","r"]},`
	yesOrNo   = columns + `{"name":"y","kind":"boolean"}]}`
	classes   = columns + `{"name":"y","kind":"category","categories":["0","1","2","3","4","5"]}]}`
	number    = columns + `{"name":"y","kind":"numeric","max":9}]}`
	purchases = `{"name":"s","unit":"row","label":"y","columns":[` +
		`{"name":"who","kind":"id","max":99,"owner":true,"required":true},` +
		`{"name":"at","kind":"time","required":true},` +
		`{"name":"h","kind":"sequence","length":2,"max":6,"of":"y","by":"who"},` +
		`{"name":"y","kind":"id","required":true,"min":1,"max":6}]}`
)

func maskedJob(t *testing.T, schema string, s fedavg.Settings) jobspec.Job {
	s.Privacy.Updates = mechanism.Masked
	return must(jobspec.Parse(&choirv1.JobSpec{Name: "job", Schema: []byte(schema), WeightCap: 1 << 20,
		MinimumCohort: 3, Algorithm: must(jobspec.Encode(&s))(t)}, nil))(t)
}

func madeUp(s *schemas.Schema, n int) (rows []schemas.Row) {
	rng := rand.New(rand.NewPCG(uint64(n), 0))
	for range n {
		a := 9 * rng.Float64()
		row := schemas.Row{a, float64(rng.IntN(3)), math.Floor(a / 9 * float64(max(s.Classes(), 2)))}
		if s.LabelColumn().Kind == schemas.ID {
			row = schemas.Row{1, 0, float64(rng.IntN(7)), float64(1 + rng.IntN(6)), float64(1 + rng.IntN(6))}
		}
		rows = append(rows, row)
	}
	return rows
}

// Each kind of job runs its statistics round, three training rounds and an evaluation round on five
// nodes. The last node drops out after sharing its secrets. group.sum compares each sum with the
// unmasked sum. Values that are not rounded must also equal the sums of an unmasked job.
func TestEveryKindOfRoundAddsUpUnderMasks(t *testing.T) {
	tier.Long.Require(t)
	mlp := model.Architecture{Name: "mlp", Hidden: []int{3}}
	trees := model.Architecture{Name: "trees", Depth: 2, Trees: 4}
	for name, c := range map[string]struct {
		schema   string
		settings fedavg.Settings
	}{
		"network": {yesOrNo, fedavg.Settings{Architecture: mlp, Inputs: "piecewise",
			Privacy: fedavg.Privacy{Clip: .05, Cipher: "chacha20"}}},
		"scaffold": {classes, fedavg.Settings{Architecture: mlp,
			Strategy: fedavg.StrategySettings{Name: "scaffold"}}},
		"fednova": {number, fedavg.Settings{Architecture: mlp,
			Strategy: fedavg.StrategySettings{Name: "fednova"}}},
		"counts": {purchases, fedavg.Settings{Architecture: model.Architecture{Name: "next-item"},
			Head: model.Head{Recommend: "counts"}}},
		"trees":            {yesOrNo, fedavg.Settings{Architecture: trees}},
		"trees of classes": {classes, fedavg.Settings{Architecture: trees}},
		"trees of numbers": {number, fedavg.Settings{Architecture: trees,
			Head: model.Head{Quantiles: []float64{.1, .9}}}},
	} {
		t.Run(name, func(t *testing.T) {
			j := &job{T: t, Job: maskedJob(t, c.schema, c.settings)}
			for _, n := range []int{40, 7, 130, 64, 20} {
				j.rows = append(j.rows, madeUp(j.Schema, n))
			}
			j.statistics()
			for round := range uint64(3) {
				j.train(round + 1)
			}
			j.evaluate()
		})
	}
}

type job struct {
	*testing.T
	jobspec.Job
	rows  [][]schemas.Row // by node
	model *model.Model
	state [][]float32
}

// round returns the masked and the unmasked sum of all nodes but the last.
func (j *job) round(
	kind choirv1.RoundKind, number uint64, of func(rows []schemas.Row) *fedavg.Update,
) (masked, plain *fedavg.Sum) {
	var updates []*fedavg.Update
	for _, rows := range j.rows {
		updates = append(updates, of(rows))
	}
	r := j.Round(kind, number, 2)
	masked, plain = newGroup(j, r, updates...).sum(4), plainSum(j, r.Shape, updates[:4]...)
	same := *masked
	if kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		same.Vectors, same.Scalars = plain.Vectors, plain.Scalars
	}
	if same.Digest() != plain.Digest() {
		j.Fatalf("%v: the masked sum is not the plain one", kind)
	}
	return masked, plain
}

func (j *job) statistics() {
	const kind = choirv1.RoundKind_ROUND_KIND_STATISTICS
	sum, _ := j.round(kind, 0, func(rows []schemas.Row) *fedavg.Update {
		return &fedavg.Update{Scalars: schemas.Collect(j.Schema, rows), Weight: int64(len(rows))}
	})
	stats := must(schemas.NewStatistics(j.Schema, sum.Scalars))(j)
	j.model = &model.Model{Network: j.Network, Params: j.Initial(stats, 1), Schema: j.Schema,
		Statistics: stats}
	j.state = j.FirstState()
}

func (j *job) measure(rows []schemas.Row) model.Evaluation {
	return must(task.EvaluateRows(j.model, rows, nil))(j)
}

func (j *job) train(round uint64) {
	client := must(fedavg.NewClient(j.Algorithm))(j)
	masked, plain := j.round(choirv1.RoundKind_ROUND_KIND_TRAIN, round,
		func(rows []schemas.Row) *fedavg.Update {
			x, y := j.model.Statistics.Matrix(rows)
			u := must(client.Update(j.Context(), fedavg.Work{Global: j.model.Params, X: x, Y: y,
				Shared: j.Shared(j.state), Round: round}))(j).Clone()
			u.Cut = fedavg.Cut{Updates: 1, Coordinates: 1}
			u.Evaluations = []model.Evaluation{j.measure(rows)}
			return u
		})
	next := func(sum *fedavg.Sum, state [][]float32) []float32 {
		return must(j.Combine(j.model.Params, state, fedavg.Counted{Sum: sum, Fleet: 5, Round: round}))(j)
	}
	var state [][]float32
	for _, v := range j.state {
		state = append(state, slices.Clone(v))
	}
	want, got := next(plain, state), next(masked, j.state)
	near := func(a, b float32) bool { return a == b || !j.Counts(round) && max(a-b, b-a) < 1e-5 }
	if !slices.EqualFunc(got, want, near) || round == 1 && slices.Equal(got, j.model.Params) {
		j.Fatalf("round %d: the model is not that of a plain round, or has not changed", round)
	}
	j.model.Params = got
}

// review compares the model with one that has half its losses, so the gains are negative.
func (j *job) review(rows []schemas.Row) []int64 {
	loss := must(review.NewLoss(j.model, j.model.Predictor(), j.model.Statistics))(j)
	own := review.NodeReview{Ages: make([][review.Bands]eval.Sample, 2),
		Gains: make([]eval.Comparison, 1), MinEffect: loss.MinEffect(),
		Columns: make([]int64, review.ColumnsLen(j.Schema))}
	for i, l := range loss.Append(nil, rows, nil) {
		own.Ages[0][i%review.Bands].Add(float64(l))
		own.Ages[1][i%review.Bands].Add(float64(l / 2))
		own.Gains[0].Add(l/2, l)
	}
	return own.Scalars(true)
}

// Nobody sees an individual masked review, so only the group's sum can be rejected.
func TestAnImpossibleMaskedReviewSpoilsOnlyItsSum(t *testing.T) {
	j := maskedJob(t, yesOrNo, fedavg.Settings{Architecture: model.Architecture{Name: "mlp"}})
	r := j.WithReview(1, false).Round(choirv1.RoundKind_ROUND_KIND_EVALUATE, 2, 1)
	unchecked := r
	unchecked.Shape.Review = nil
	lie := &fedavg.Update{Weight: 1, Scalars: make([]int64, r.Shape.Scalars),
		Evaluations: make([]model.Evaluation, 1)}
	lie.Scalars[1] = -1 // the row count
	if _, err := r.NewPending(lie, 1); err == nil {
		t.Error("a node would send it")
	}
	held := must(unchecked.NewPending(lie, 1))(t)
	if _, err := r.Unmasked(1, true, held, held, held); !strings.Contains(fmt.Sprint(err), "review") {
		t.Errorf("the sum gives %v", err)
	}
}

func (j *job) evaluate() {
	j.Job = j.WithReview(2, true)
	masked, plain := j.round(choirv1.RoundKind_ROUND_KIND_EVALUATE, 4,
		func(rows []schemas.Row) *fedavg.Update {
			return &fedavg.Update{Weight: 1, Scalars: j.review(rows),
				Evaluations: []model.Evaluation{j.measure(rows), j.measure(rows[1:])}}
		})
	r := must(j.Review.Read(masked.Scalars, 4, 3))(j)
	if r.Nodes != 4 || r.Models[0].Gain.Sum >= 0 {
		j.Errorf("the review is %+v", r)
	}
	if !reflect.DeepEqual(masked.Evaluations, plain.Evaluations) || masked.Evaluated[1] != 4 {
		j.Errorf("evaluations of %v nodes differ from plain ones", masked.Evaluated)
	}
}

// The size of a tally's rings depends on the nodes' row counts, rounded up to a power of two,
// unless a weight cap hides those counts.
func TestATallyAnnouncesItsRows(t *testing.T) {
	j := &job{T: t, Job: maskedJob(t, yesOrNo,
		fedavg.Settings{Architecture: model.Architecture{Name: "trees", Depth: 2, Trees: 4}})}
	j.rows = slices.Repeat([][]schemas.Row{madeUp(j.Schema, 100)}, 5)
	j.statistics()
	x, y := j.model.Statistics.Matrix(j.rows[0])
	u := must(must(fedavg.NewClient(j.Algorithm))(t).Update(t.Context(),
		fedavg.Work{Global: j.model.Params, X: x, Y: y, Round: 1}))(t)
	u.Evaluations = []model.Evaluation{{}}
	for weightCap, want := range map[int64]uint64{100: 128, 99: fedavg.MaxWeight} {
		j.WeightCap = weightCap
		r := j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 1, 0)
		g := newGroup(t, r, u, u, u)
		if got := g.held[0].Weight(); got != want || g.sum(3).Weight != 3 {
			t.Errorf("weight_cap %d: announced %d, want %d", weightCap, got, want)
		}
	}
}

// A round whose sum can wrap around may become void, so its sum must not be repeated. Shared noise
// is never rounded.
func TestGuardWhichJobsAreRotated(t *testing.T) {
	private := fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3, SampleRate: .5, Steps: 1}
	trees := model.Architecture{Name: "trees"}
	for name, c := range map[string]struct {
		change  func(*fedavg.Settings)
		rotates bool
	}{
		"fedavg":    {func(*fedavg.Settings) {}, true},
		"own noise": {func(s *fedavg.Settings) { s.Privacy = private }, true},
		"shared noise": {func(s *fedavg.Settings) {
			s.Privacy = private
			s.Privacy.Noise = mechanism.SharedNoise
		}, false},
		"fedsgd":   {func(s *fedavg.Settings) { s.Strategy.Name = "fedsgd" }, false},
		"gd":       {func(s *fedavg.Settings) { s.Local.Optimiser.Kind = "gd" }, false},
		"trees":    {func(s *fedavg.Settings) { s.Architecture = trees }, false},
		"no codec": {func(s *fedavg.Settings) { s.Compression.Codec = "" }, false},
	} {
		s := fedavg.Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{64, 64}},
			Compression: fedavg.Compression{Codec: fedavg.CodecAdaptive}}
		c.change(&s)
		s.Privacy.Updates = mechanism.Masked
		s.Privacy = must(protect.Plan(s.Privacy, 3))(t)
		job := maskedJob(t, yesOrNo, s).WithSteps([]int32{-40})
		declared := jobspec.Declare(&choirv1.JobSpec{Algorithm: must(jobspec.Encode(&s))(t)})
		for _, kind := range []choirv1.RoundKind{choirv1.RoundKind_ROUND_KIND_STATISTICS,
			choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE} {
			got, trains := job.Round(kind, 2, 1).Rotates(), kind == choirv1.RoundKind_ROUND_KIND_TRAIN
			if got != (c.rotates && trains) || got && declared.Repeats(kind, 2) {
				t.Errorf("%s, %v: rotated %v, repeats %v", name, kind, got, declared.Repeats(kind, 2))
			}
		}
	}
}
