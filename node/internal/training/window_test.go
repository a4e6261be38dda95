package training

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/job/updatecodec"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func within(t *choirv1.Task, millionths uint32) *choirv1.Task {
	t.TrainWindow = &choirv1.RowWindow{AtMs: time.Now().Add(time.Hour).UnixMilli(),
		NewestPpm: millionths}
	t.JudgeWindow = t.TrainWindow
	return t
}

func underMasks(t *choirv1.Task) *choirv1.Task {
	t.Job.Algorithm = fedtest.Must(jobspec.Encode(&fedavg.Settings{
		Privacy:      fedavg.Privacy{Updates: "masked"},
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Local:        fedavg.LocalSettings{Epochs: 1, Batch: 4, LearningRate: .1}}))
	t.Job.MinimumCohort = 3
	return t
}

// mixedTrainer returns a trainer that has imported 200 training and 40 validation rows, and then 41
// and 19 more.
func mixedTrainer(t *testing.T) *testTrainer {
	b := newTestTrainer(t, "node-01", 200, 40)
	storetest.Import(t, b.store, store.Train, nodetest.CSV(41))
	storetest.Import(t, b.store, store.Validation, nodetest.CSV(19))
	return b
}

func (b *testTrainer) taskOf(kind choirv1.RoundKind) *choirv1.Task {
	return b.task(func(t *choirv1.Task) {
		t.Kind, t.Job.WeightCap = kind, 1000
		if kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
			t.Candidates = [][]byte{t.Model}
		}
	})
}

func TestTasksKeepToTheirWindows(t *testing.T) {
	t.Parallel()
	b := mixedTrainer(t)
	for kind, want := range map[choirv1.RoundKind]int64{choirv1.RoundKind_ROUND_KIND_TRAIN: 41,
		choirv1.RoundKind_ROUND_KIND_STATISTICS: 41, choirv1.RoundKind_ROUND_KIND_EVALUATE: 19} {
		u := b.do(within(b.taskOf(kind), 200_000))
		if u.Weight != want || len(u.Evaluations) > 0 && u.Evaluations[0].Examples != 19 {
			t.Errorf("%v: weight %d, want %d; evaluations %+v", kind, u.Weight, want, u.Evaluations)
		}
	}
	task := within(b.taskOf(choirv1.RoundKind_ROUND_KIND_TRAIN), 1)
	task.Job.MinimumExamples = 50
	if u := b.do(task); u.Weight != 50 {
		t.Errorf("an update of %d rows, where the job wants 50", u.Weight)
	}
	if u := b.do(within(b.taskOf(choirv1.RoundKind_ROUND_KIND_EVALUATE), 1)); u.Weight != 5 {
		t.Errorf("the node judges on %d rows, but needs 5 to vote", u.Weight)
	}
	_, err := b.work(t.Context(), within(task, 1_000_001))
	nodetest.WantError(t, err, "1000001 ppm")
}

func TestPrivateJobsIgnoreWindows(t *testing.T) {
	t.Parallel()
	var updates [2]string
	for i, millionths := range []uint32{1_000_000, 1} {
		b := newPrivateTrainer(t, 300, .5)
		b.Rand = protect.Seeded(1, b.Name)
		b.do(within(b.round(0, 0), millionths))
		updates[i] = bytesOf(b.do(within(b.round(1, 0), millionths)))
		if !b.Ledger.HasEntered(b.round(1, 0).Job.Name) || b.Ledger.HasEntered("j") {
			t.Error("the ledger does not know which job has read the rows")
		}
	}
	if updates[0] != updates[1] {
		t.Error("a window changes a private update")
	}
}

// If weights depended on windows, coordinators could count a node's rows by trying different window
// shares. A node that limits its share includes at most the window's share of its weight in a sum.
func TestAMaskedWeightIgnoresWindows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testMaskedWeight)
}

func testMaskedWeight(t *testing.T) {
	b := mixedTrainer(t)
	dir := t.TempDir()
	b.Records = fedtest.Must(masking.OpenRecords(dir, fedtest.Box(t, dir), "test", false))
	weigh := func(task *choirv1.Task) (rows, public int64) {
		parsed := NewTask(underMasks(task))
		s, err := b.Check(parsed)
		if err == nil {
			err = b.Work(t.Context(), parsed, func(u *fedavg.Update, _ updatecodec.Encoding) error {
				rows = u.Weight
				_, err := b.Weigh(parsed, s, updatecodec.Round{Shape: fedavg.Shape{WeightCap: 1000}}, u)
				public = u.Weight
				return err
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		return rows, public
	}
	for _, millionths := range []uint32{100_000, 200_000, 1_000_000, 1} {
		if _, got := weigh(within(b.taskOf(choirv1.RoundKind_ROUND_KIND_TRAIN), millionths)); got != 256 {
			t.Errorf("%d millionths of 241 rows weigh %d, want 256", millionths, got)
		}
	}
	task := within(b.taskOf(choirv1.RoundKind_ROUND_KIND_STATISTICS), 200_000)
	task.TrainWindow.AtMs = time.Now().UnixMilli()
	time.Sleep(time.Minute)
	storetest.Import(t, b.store, store.Train, nodetest.CSV(700))
	// All nodes round the share up to a quarter. The next cut point above 250 of 941 rows excludes
	// 17·40 rows.
	for bound, want := range map[float64]int64{0: 41 + 700, .5: 261} {
		b.Policy.MaxShare = bound
		if rows, _ := weigh(task); rows != want {
			t.Errorf("with a bound of %v the node sums up %d rows, want %d", bound, rows, want)
		}
	}
}
