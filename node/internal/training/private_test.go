package training

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// privateTrainer is a trainer with a ledger, and a job of two rounds with an epsilon of 3.
type privateTrainer struct {
	*testTrainer
	dir      string
	settings fedavg.Settings
}

func (b *privateTrainer) ok(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func newPrivateTrainer(t *testing.T, rows int, rate float64) *privateTrainer {
	b := &privateTrainer{testTrainer: newTestTrainer(t, "node-01", rows, 10), dir: t.TempDir()}
	p, err := protect.Plan(
		fedavg.Privacy{Protect: "example", Epsilon: 3, Clip: .1, SampleRate: rate, Steps: 1}, 2)
	b.ok(err)
	b.settings = fedavg.Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Local: fedavg.LocalSettings{LearningRate: 10}, Privacy: p}
	b.restart()
	return b
}

// restart reloads the ledger and the charged updates from disk.
func (b *privateTrainer) restart() {
	box, err := seal.OpenKeys(filepath.Join(b.dir, "keys"), rand.Reader)
	b.ok(err)
	b.Ledger, err = budget.OpenLedger(b.dir, box)
	b.ok(err)
	b.StrategyState, err = OpenStrategyState(filepath.Join(b.dir, "carry"), box)
	b.ok(err)
}

// round returns a task of the job. Round 0 gathers statistics.
func (b *privateTrainer) round(round uint64, attempt uint32) *choirv1.Task {
	algorithm, err := jobspec.Encode(&b.settings)
	b.ok(err)
	return b.task(func(t *choirv1.Task) {
		t.Job.Algorithm, t.Job.Rounds, t.Job.WeightCap = algorithm, 2, 1<<20
		if b.settings.Privacy.Updates != "" {
			t.Job.MinimumCohort = 3
		}
		t.Key.Round, t.Key.Attempt = round, attempt
		if round == 0 {
			t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS
		}
	})
}

func (b *privateTrainer) refuses(t *choirv1.Task, text string) {
	b.t.Helper()
	_, err := b.work(b.t.Context(), t)
	nodetest.WantError(b.t, err, text)
}

// With the same noise, one extra row changes each value that leaves the node by at most its
// sensitivity. Each value also has as much noise as the ledger assumes.
func TestOneRowMore(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	const seeds = 30
	less, more := newPrivateTrainer(t, 300, 1), newPrivateTrainer(t, 301, 1)
	schema, p := nodetest.Schema(t), less.settings.Privacy
	rows, err := less.store.PrivateRows(schema)
	less.ok(err)
	job, err := less.Check(NewTask(less.round(1, 0)))
	less.ok(err)
	gradient := func(u *fedavg.Update, i int) float64 { // summed over rows
		return float64(u.Vectors[0][i]) * job.Grid.Step() * float64(u.Weight) / 10
	}
	exact, noise := schemas.CollectBounded(schema, rows, nil), map[string][]float64{}
	var before *fedavg.Update
	for seed := range uint64(seeds) {
		var sums, steps []*fedavg.Update
		for _, b := range []*privateTrainer{less, more} {
			b.dir, b.Rand = t.TempDir(), protect.Seeded(seed, b.Name)
			b.restart()
			sums, steps = append(sums, b.do(b.round(0, 0))), append(steps, b.do(b.round(1, 0)))
		}
		noise["count"] = append(noise["count"], float64(sums[0].Weight-300)/20)
		for name, part := range map[string]schemas.BoundedPart{"moments": exact.Moments,
			"shares": exact.Shares} {
			var moved float64
			for _, at := range part.Places {
				moved = math.Hypot(moved, float64(sums[1].Scalars[at]-sums[0].Scalars[at]))
				noise[name] = append(noise[name],
					float64(sums[0].Scalars[at]-exact.Sums[at])/part.Norm/p.StatisticsNoise)
				sums[1].Scalars[at] = sums[0].Scalars[at]
			}
			if moved > part.Norm {
				t.Errorf("%s moved by %v, want at most %v", name, moved, part.Norm)
			}
		}
		var moved float64
		for i := range steps[0].Vectors[0] {
			moved = math.Hypot(moved, gradient(steps[1], i)-gradient(steps[0], i))
			if before != nil {
				noise["gradient"] = append(noise["gradient"],
					(gradient(steps[0], i)-gradient(before, i))/math.Sqrt2/p.Clip/p.NoiseMultiplier)
			}
		}
		if moved > p.Clip || moved < p.Clip/2 {
			t.Errorf("the gradient moved by %v, want just below %v", moved, p.Clip)
		}
		before, steps[1].Vectors = steps[0], steps[0].Vectors
		for _, pair := range [][]*fedavg.Update{sums, steps} {
			pair[1].Weight--
			if !reflect.DeepEqual(pair[0], pair[1]) {
				t.Fatalf("a number without a sensitivity differs:\n%+v\n%+v", pair[0], pair[1])
			}
		}
	}
	for name, all := range noise {
		n, norm := float64(len(all)), 0.
		for _, v := range all {
			norm = math.Hypot(norm, v)
		}
		if got := norm / math.Sqrt(n); got < 1-3/math.Sqrt(2*n) { // three standard errors
			t.Errorf("%s has %.2f of the noise that is paid for", name, got)
		}
	}
}

// A second noised update after a row was corrected would cost budget again, so the node resends the
// first one.
func TestCorrectionBetweenAttemptsIsFree(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	rows, err := b.store.Rows(store.Train)
	b.ok(err)
	b.ok(b.store.AddExample("p", rows[0], time.Time{}))
	b.do(b.round(0, 0))
	first, paid := b.do(b.round(1, 0)), b.paid()
	at := b.store.Schema().LabelPlace()
	rows[0][at] = 1 - rows[0][at]
	taken, err := b.store.AddOutcomes([]store.Outcome{{ID: "p", Rows: rows[:1]}}, true, time.Time{})
	b.ok(err)
	b.restart()
	if taken.Corrected != 1 || bytesOf(b.do(b.round(1, 1))) != bytesOf(first) ||
		b.paid() != paid {
		t.Errorf("after %d corrections the update or the ledger differs", taken.Corrected)
	}
}

// Coordinators charge a round only once. A second update could exceed their epsilon cap unnoticed,
// and would reveal that the erased customer had rows.
func TestErasureKeepsThePaidUpdate(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	b.do(b.round(0, 0))
	first, paid := b.do(b.round(1, 0)), b.paid()
	resume, err := b.StrategyState.DropAll()
	b.ok(err)
	resume()
	if bytesOf(b.do(b.round(1, 1))) != bytesOf(first) || b.paid() != paid {
		t.Error("after an erasure, a further attempt trains and pays again")
	}
}

func TestFurtherAttemptIsFree(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	for round := range uint64(3) {
		before := b.paid()
		first := b.do(b.round(round, 0))
		paid := b.paid()
		b.restart()
		if bytesOf(b.do(b.round(round, 1))) != bytesOf(first) {
			t.Errorf("round %d: a further attempt sends other numbers", round)
		}
		if paid == before || b.paid() != paid {
			t.Errorf("round %d was not paid exactly once", round)
		}
	}
	if got := b.Ledger.Spent(b.Policy).Epsilon; got > 3 || got < 2.99 {
		t.Errorf("the job cost %v, want just below 3", got)
	}
	fedtest.Corrupt(t, b.dir, "ledger")
	lost, err := budget.OpenLedger(b.dir, fedtest.Box(t, b.dir))
	if err != nil {
		t.Fatal(err)
	}
	nodetest.WantError(t, lost.Admit(budget.Job{Spec: &choirv1.JobSpec{}}, 0), "--trust-log")
}

// The codec quantises the charged update, so that update can be resent only for the same grid
// steps.
func TestPaidUpdateBelongsToItsSteps(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	b.settings.Compression.Codec = fedavg.CodecAdaptive
	at := func(attempt uint32, steps ...int32) *choirv1.Task {
		task := b.round(1, attempt)
		task.Steps = steps
		return task
	}
	b.do(b.round(0, 0))
	first := bytesOf(b.do(at(0, -40)))
	paid := b.paid()
	b.restart()
	b.refuses(at(1, 99), "step size exponent 99 is outside")
	if bytesOf(b.do(at(1, -40))) != first || b.paid() != paid {
		t.Error("a further attempt sends other numbers, or is not free")
	}
	if bytesOf(b.do(at(2, -44))) == first || b.paid() == paid {
		t.Error("other steps get the same integers, or new ones for free")
	}
}

func TestFailedTrainingIsPaidOnce(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	b.settings.Strategy = fedavg.StrategySettings{Name: "fedprox", Mu: 1000}
	b.settings.Privacy.Steps, b.settings.Privacy.Epsilon = 30, 100
	entry, round := dp.Prices(b.settings.Privacy)
	for attempt := range uint32(3) {
		b.refuses(b.round(1, attempt), model.ErrDiverged.Error())
		b.restart()
		if b.paid() != entry.Add(round) {
			t.Errorf("attempt %d: not one round was paid", attempt)
		}
	}
}

func TestStoppedTrainingIsFree(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	b.Pause = stop
	if _, err := b.work(ctx, b.round(1, 0)); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	b.do(b.round(1, 0))
	b.do(b.round(2, 0))
	b.refuses(b.round(3, 0), "spent budget on 2 rounds, and another round would exceed the job's epsilon")
}

func TestPrivateJobIgnoresMemoryOfNamesake(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	tasks := []*choirv1.Task{b.task(nil), b.round(1, 0)}
	b.settings.Privacy.NoiseMultiplier++
	tasks = append(tasks, b.round(1, 0))
	for i, writer := range tasks {
		b.ok(b.StrategyState.savePending(writer.Key, readSpec(writer.Job), [][]float32{{7}}))
		b.ok(b.StrategyState.Commit(writer.Job.Name))
		for k, reader := range tasks {
			if got, err := b.StrategyState.load(readSpec(reader.Job), 1, 1); err != nil ||
				(got != nil) != (i == k) {
				t.Errorf("job %d finds %v of job %d, error %v", k, got, i, err)
			}
		}
	}
}

func TestNoiseIgnoresSeedOfJob(t *testing.T) {
	t.Parallel()
	a, b := newPrivateTrainer(t, 300, 1), newPrivateTrainer(t, 300, 1)
	for round := range uint64(2) {
		if bytesOf(a.do(a.round(round, 0))) == bytesOf(b.do(b.round(round, 0))) {
			t.Errorf("round %d: two nodes drew the same noise", round)
		}
	}
}

func TestPolicy(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	for want, rules := range map[string]policy.Rules{"allows epsilon 2, " +
		"and this job would raise the total to 3.00": {Epsilon: 2},
		"minimum_cohort of 3": {MinimumCohort: 3}, `user: "customer"`: {User: "customer"}} {
		b.Policy = rules
		b.refuses(b.round(0, 0), want)
	}
	b.Policy = policy.Rules{Epsilon: 3}
	b.refuses(b.task(nil), "requires protect: example")
	if b.Ledger.Spent(b.Policy).Epsilon != 0 {
		t.Error("a refusal was charged")
	}
	b.do(b.round(1, 0))
	b.do(b.round(2, 0))
	b.restart()
	b.refuses(b.round(3, 0), "allows epsilon 3")
	again := b.round(2, 1) // a coordinator requests a charged round with a different model
	again.Model = b.publish(nodetest.Model(t, "toy", 2))
	b.refuses(again, "allows epsilon 3")
	again.Kind = choirv1.RoundKind_ROUND_KIND_EVALUATE
	b.refuses(again, "cannot evaluate models")
}

// If a table gained its owner column later, only the rows that have an owner are used. A job cannot
// use a user column that exists only in the table.
func TestUserOfGrownTable(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 1000, .5)
	b.Rand, b.settings.Privacy.User = protect.Seeded(1, b.Name), "customer"
	owned := nodetest.Schema(t)
	owned.Columns = append(owned.Columns,
		schemas.Column{Name: "customer", Kind: schemas.ID, Min: 1, Max: 1000, Owner: true,
			Required: true})
	owned = nodetest.ParseSchema(t, string(owned.Encode()))
	b.ok(b.store.SetSchema(owned))
	csv := "customer," + nodetest.Header
	for i := range 900 {
		csv += fmt.Sprintf("%d,30,%d,red,true,%v\n", 1+i%300, i, i%2 == 0)
	}
	storetest.Import(t, b.store, store.Train, csv)
	task := b.round(0, 0)
	b.refuses(task, "owner: true and required: true")
	task.Job.Schema = owned.Encode()
	// the noise has a standard deviation of 20
	if users := b.do(task).Weight; users < 200 || users > 400 {
		t.Errorf("counted %d users, want about 300", users)
	}
}

func TestTooFewRowsForRate(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 30, .001)
	for range 2 {
		b.refuses(b.round(0, 0), "noised row or user count is too low: the job needs 1000 at")
	}
	if entry, _ := dp.Prices(b.settings.Privacy); b.paid() != entry {
		t.Error("the noised count was not paid exactly once")
	}
}

func TestPrivateRowsAreNotDealt(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	deal := func(rows int, shares store.Shares) {
		_, err := b.store.Import(t.Context(), strings.NewReader(nodetest.CSV(rows)),
			store.Source{Name: "dealt.csv", Exports: store.ExportsRows, Shares: shares})
		b.ok(err)
	}
	deal(100, store.Shares{Train: 80, Validation: 20})
	if rows, err := b.store.PrivateRows(nodetest.Schema(t)); len(rows) != 400 {
		t.Errorf("%d rows, %v; want 400", len(rows), err)
	}
	deal(101, store.Shares{Train: 80, Held: 20})
	b.refuses(b.round(0, 0), "--part")
	polled := Requirements{job: readSpec(b.round(0, 0).Job), schema: nodetest.Schema(t)}
	// this error keeps the node from being invited again
	nodetest.WantError(t, b.checkExamples(polled), "--part")
}

// The total spent budget reports the jobs that it does not cover, even after they have been dropped
// from the journal.
func TestSpentNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	b.Ledger.SentPlain = func() []string { return []string{"plain", "plain", "q1", "q2"} }
	b.Ledger.AnsweredQueries = func() []string { return []string{"q1", "q2"} }
	b.do(b.round(1, 0))
	b.restart()
	for user, other := range map[string]int{"": 0, "customer": 1} {
		if s := b.Ledger.Spent(policy.Rules{Epsilon: 8, User: user}); s.Unprotected != 1 ||
			s.Queries != 2 || s.OtherUnit != other {
			t.Errorf("user %q: %+v", user, s)
		}
	}
}

// paid returns the privacy cost that has been charged to all rows.
func (b *privateTrainer) paid() dp.Price { return b.Ledger.Read().Alone.Base }
