package training

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// grow imports rows once a minute. The first import has the given number of training rows and one
// validation row, and each later import has one more of each. It returns the time before each
// import.
func (b *testTrainer) grow(t *testing.T, minutes, rows int) (times []int64) {
	for i := range minutes {
		times = append(times, time.Now().UnixMilli())
		time.Sleep(time.Minute)
		storetest.Import(t, b.store, store.Train, nodetest.CSV(rows+i))
		storetest.Import(t, b.store, store.Validation, nodetest.CSV(1+i))
	}
	return times
}

// maskedReview returns the node's review in a masked job, and the number of rows that it evaluated.
func (b *testTrainer) maskedReview(w review.Window) (*review.Review, int64) {
	task := underMasks(b.taskOf(choirv1.RoundKind_ROUND_KIND_EVALUATE))
	task.TrainWindow, task.JudgeWindow = w.Message(), w.Message()
	task.Reviewed, task.Grouping = []uint32{0}, 1
	u, layout := b.do(task), review.Layout{Schema: b.store.Schema(), Models: 1}
	return fedtest.Must(layout.Read(u.Scalars, 1, 1)), u.Evaluations[0].Examples
}

// Each sum covers the newest rows of its split, so two sums differ by the rows between their cut
// points.
func TestMaskedSumsAreEqualOrManyRowsApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := mixedTrainer(t)
		cuts := map[string]map[int64]bool{"training": {}, "validation": {}, "all": {}, "new": {}}
		for i, at := range b.grow(t, 6, 3) {
			b.Policy.MaxShare = float64(i%2) / 2
			for _, share := range []uint32{1, 70_000, 73_000, 300_000, 600_000, review.WholePPM} {
				w := review.Window{At: at, Newest: share}
				task := underMasks(b.taskOf(choirv1.RoundKind_ROUND_KIND_STATISTICS))
				task.TrainWindow, task.Job.MinimumExamples = w.Message(), int64(1+13*i)
				cuts["training"][b.do(task).Weight] = true
				r, inEvalWindow := b.maskedReview(w)
				cuts["validation"][inEvalWindow], cuts["new"][r.NewRows] = true, true
				cuts["all"][r.WindowRows], cuts["all"][r.CheckedRows] = true, true
				var validation, all int64
				for band, rows := range r.Rows {
					validation, all = validation+r.Models[0].Ages[band].Count, all+rows
					cuts["validation"][validation], cuts["all"][all] = true, true
				}
			}
		}
		for part, minRows := range map[string]int64{"training": 40, "validation": 10, "all": 50,
			"new": 50} {
			cuts[part][0] = true
			sizes := slices.Sorted(maps.Keys(cuts[part]))
			for i := 1; i < len(sizes); i++ {
				if sizes[i]-sizes[i-1] < minRows {
					t.Errorf("sums of %v %s rows, want them %d apart", sizes, part, minRows)
					break
				}
			}
		}
	})
}

// If the bands changed with each new row, the sum over a set would reveal each member's number of
// rows.
func TestMaskedBandsStayAsSomeRowsArrive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newTestTrainer(t, "node-01", 800, 200)
		before, _ := b.maskedReview(review.Window{})
		b.grow(t, 3, 12)
		after, _ := b.maskedReview(review.Window{})
		after.Rows[0] -= 45
		after.Models[0].Ages[0].Count -= 6
		for band, rows := range before.Rows {
			was, is := before.Models[0].Ages[band].Count, after.Models[0].Ages[band].Count
			if rows != after.Rows[band] || was != is {
				t.Errorf("band %d: %d rows and %d losses, then %d and %d", band, rows, was,
					after.Rows[band], is)
			}
		}
	})
}

func TestABoundOnTheShareLeavesTheCountsOfANetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := mixedTrainer(t)
		w := review.Window{At: b.grow(t, 1, 699)[0], Newest: 250_000}
		b.Policy.MaxShare = .5
		if r, _ := b.maskedReview(w); r.NewRows != 700 || r.WindowRows != 800 {
			t.Errorf("%d new rows and %d in the window, want 700 and 800", r.NewRows, r.WindowRows)
		}
	})
}
