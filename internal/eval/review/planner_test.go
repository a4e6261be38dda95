package review

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval"
	"choir.example/internal/testutil/tier"
)

// world holds a fleet's rows in time order, and simulates a job whose runs are planned by Next.
type world struct {
	random *rand.Rand
	luck   *rand.Rand // randomness of training
	losses []float64  // losses of the served model; NaN for a training row
	winner []float64  // losses of the run's model
	past   Past
	forgot int // number of rows before the served release's window
	trials []Plan
}

func newWorld(seed uint64) *world {
	return &world{random: rand.New(rand.NewPCG(seed, 0)), luck: rand.New(rand.NewPCG(seed, 1)),
		past: Past{Restarts: true}}
}

// day adds rows whose losses have the given mean and a long tail, and runs the job. The run's model
// predicts differently from the served model, but no better.
func (w *world) day(rows int, mean float64, wins bool) (trial Plan) {
	for range rows {
		off := math.NaN()
		if w.random.IntN(5) == 0 {
			off = w.random.NormFloat64()
		}
		other := .96*off + .28*w.luck.NormFloat64()
		w.losses, w.winner = append(w.losses, mean*off*off), append(w.winner, mean*other*other)
	}
	return w.night(rows, wins)
}

// night runs the job after the given number of new rows. A trial wins if wins is true.
func (w *world) night(rows int, wins bool) (trial Plan) {
	p := &w.past
	plan, _ := Next(*p, 1, true)
	w.run(plan, w.review(rows), false)
	trial, ok := Next(*p, 1, false)
	if !ok {
		return trial
	}
	w.trials = append(w.trials, trial)
	own := w.review(0)
	own.WindowRows = int64(len(w.losses))
	if trial.Train != (Window{}) {
		own.WindowRows = own.WindowRows * int64(trial.Train.Newest) / 1e6
	}
	if wins {
		p.Train, w.forgot = trial.Train, len(w.losses)-int(own.WindowRows)
	}
	w.run(trial, own, wins)
	return trial
}

func (w *world) run(plan Plan, r *Review, released bool) {
	w.past.Plan = plan
	w.past.Begin(plan)
	w.past.End(plan, Run{Review: r, Served: true, Released: released, Ended: 1})
}

func (w *world) review(added int) *Review {
	all := len(w.losses)
	r := &Review{Rows: make([]int64, Bands), WindowRows: int64(all - w.forgot), NewRows: int64(added),
		Models: []Model{{Ages: make([]eval.Moments, Bands)}, {Ages: make([]eval.Moments, Bands)}}}
	winner, served := &r.Models[0], &r.Models[1]
	add := func(m *eval.Moments, x float64) {
		*m = m.Plus(eval.Moments{Count: 1, Sum: int64(x * eval.Grid),
			Squares: int64(x * x * eval.Grid)})
	}
	band := 0
	for age := range all {
		for age >= all*int(BandEnd(band))/1e6 {
			band++
		}
		r.Rows[band]++
		before, now := w.losses[all-1-age], w.winner[all-1-age]
		if math.IsNaN(before) {
			continue
		}
		add(&served.Ages[band], before)
		add(&winner.Ages[band], now)
		if age < max(minEvaluationRows, all/8) {
			add(&winner.Gain, before-now)
		}
	}
	return r
}

func TestASteadyYearCostsAboutOneTrainingADay(t *testing.T) {
	tier.Long.Require(t)
	for seed, rows := range []int{20, 100, 300, 600} {
		w := newWorld(uint64(seed))
		for range 365 {
			w.day(rows, 1, false)
		}
		if len(w.trials) > 18 {
			t.Errorf("%d rows a day: %d trials in a year, want at most one in twenty days", rows,
				len(w.trials))
		}
	}
}

func TestAChangeOnDay180IsTriedWithinTwoRuns(t *testing.T) {
	tier.Long.Require(t)
	for seed := range uint64(10) {
		w := newWorld(seed)
		for range 180 {
			w.day(600, 1, false)
		}
		trial, since := w.day(600, 3, false), 600.
		if !trial.Trial {
			trial, since = w.day(600, 3, false), 1200
		}
		rows := float64(len(w.losses)) * float64(trial.Train.Newest) / 1e6
		if !trial.FromScratch || trial.Validation.Newest > trial.Train.Newest ||
			rows < since/2 || rows > since*2 {
			t.Errorf("seed %d: %+v has %.0f rows, want about %.0f", seed, trial, rows, since)
		}
	}
}

func TestATrialThatKeepsLosingGetsRare(t *testing.T) {
	w := newWorld(1)
	for day := range 200 {
		w.day(300, float64(1+2*min(day/100, 1)), false)
	}
	if n := len(w.trials); n < 3 || n > 20 {
		t.Errorf("%d trials in 100 days after a step, want 3 to 20", n)
	}
}

func TestForgottenRowsComeBackIfTheyAreLikeTheNewest(t *testing.T) {
	w := newWorld(1)
	for range 30 {
		w.day(600, 1, false)
	}
	w.day(600, 4, true)
	if w.forgot == 0 {
		t.Fatal("the job forgot nothing")
	}
	for i := len(w.losses) - 600; i < len(w.losses); i++ {
		w.losses[i] /= 4 // the rows were wrong, and have been corrected
		w.winner[i] /= 4
	}
	w.day(600, 1, true)
	if w.past.Train != (Window{}) {
		t.Errorf("the job still learns from %+v", w.past.Train)
	}
}

func TestMisfitStatisticsAreRenewedOnTheSameRows(t *testing.T) {
	w := newWorld(1)
	w.day(5000, 1, false)
	p := w.past
	p.Plan.FromScratch = false
	p.Review.CheckedRows, p.Review.Columns = 1000, []Column{{Name: "km", Beyond: 500}}
	plan, ok := Next(p, 1, false)
	if !ok || !plan.FromScratch || plan.Train != p.Train || plan.Margin > 0 {
		t.Errorf("got %+v, want a run anew on the same rows", plan)
	}
	p.Plan = plan
	if again, ok := Next(p, 1, false); ok {
		t.Errorf("a second trial follows: %+v", again)
	}
}

func TestWhenAnOrdinaryRunTrainsFromScratch(t *testing.T) {
	for name, c := range map[string]struct {
		past      Past
		rows      int64 // rows in the last run from scratch
		runs      int   // runs since then
		wantsAnew bool
	}{
		"a network":           {Past{Restarts: true}, 900, 0, false},
		"a quarter more rows": {Past{Restarts: true}, 800, 0, true},
		"after six runs":      {Past{Restarts: true}, 900, 6, true},
		"trees":               {Past{Restarts: true, Grows: true}, 900, 0, true},
		"fixed rounds":        {Past{Grows: true}, 0, 0, false},
	} {
		c.past.Memory = Memory{Run: Run{Review: &Review{Rows: []int64{1000}}}, ServedRows: 1000,
			ScratchRows: c.rows, SinceScratch: c.runs}
		if plan, _ := Next(c.past, 1, true); plan.FromScratch != c.wantsAnew || plan.Trial {
			t.Errorf("%s: %+v", name, plan)
		}
	}
}

// changed returns a world in which the data has just changed and that day's trial has lost.
func changed(t *testing.T) *world {
	w := newWorld(1)
	for range 60 {
		w.day(600, 1, false)
	}
	if trial := w.day(600, 4, false); !trial.Trial {
		t.Fatal("no trial followed the change")
	}
	return w
}

func TestALostTrialDoesNotNarrowTheNextJudgingWindow(t *testing.T) {
	if plan, _ := Next(changed(t).past, 1, true); plan.Validation.Newest < 124_000 {
		t.Errorf("the next run is judged on %+v, want an eighth", plan.Validation)
	}
}

func TestALostTrialOfOneKindDoesNotHoldBackTheOther(t *testing.T) {
	w := changed(t)
	misfit := w.review(0)
	misfit.CheckedRows, misfit.Columns = 4000, []Column{{Name: "km", Beyond: 500}}
	w.run(Plan{Validation: Window{1, 125_000}}, misfit, false)
	if plan, ok := Next(w.past, 1, false); !ok || !plan.isStatisticsTrial() {
		t.Errorf("after a lost window, misfit statistics give %+v", plan)
	}

	w.past.Window = Tried{}
	w.run(Plan{Trial: true, FromScratch: true, Margin: RenewMargin}, w.review(0), false)
	if plan, ok := Next(w.past, 1, false); !ok || plan.Margin != shrinkMargin {
		t.Errorf("after a lost renewal, a change gives %+v", plan)
	}
}

func TestAJobWithFixedRoundsTrainsOnIfItsTrialFromScratchLoses(t *testing.T) {
	p := changed(t).past
	if plan, ok := Next(p, 1, false); ok {
		t.Errorf("a job that stops by itself plans %+v", plan)
	}
	p.Restarts = false
	plan, ok := Next(p, 1, false)
	if !ok || !plan.Trial || plan.FromScratch || plan.Train != p.Plan.Train {
		t.Errorf("got %+v after %+v", plan, p.Plan)
	}
}

func TestAGrossChangeShowsOnADayOfASmallFleet(t *testing.T) {
	tried := 0
	for seed := range uint64(20) {
		w := newWorld(seed)
		for range 60 {
			w.day(120, 1, false)
		}
		if w.day(120, 300, false).Trial {
			tried++
		}
	}
	if tried < 18 {
		t.Errorf("%d of 20 changes were tried on their day", tried)
	}
}

// A window's oldest rows may predate the change, and nodes in masked jobs round windows up.
func TestRunsAfterAChangeAreEvaluatedWellWithinTheirWindow(t *testing.T) {
	w := newWorld(1)
	w.day(2000, 1, false)
	trial := w.day(800, 50, true)
	if !trial.Trial || trial.Validation.Newest >= trial.Train.Newest {
		t.Errorf("the trial is %+v", trial)
	}
	if plan, _ := Next(w.past, 1, true); plan.Validation.Newest > plan.Train.Newest/2 {
		t.Errorf("the next run is %+v", plan)
	}
}

// The newest band's loss is 5 standard errors higher if the nine nodes are independent.
func TestNodesThatShareTheirDaysNeedALargerChange(t *testing.T) {
	band := func(rows, mean float64) eval.Moments {
		return eval.Moments{Count: int64(rows), Sum: int64(rows * mean * eval.Grid),
			Squares: int64(rows * (1 + mean*mean) * eval.Grid)}
	}
	for byPeriod, want := range map[bool]int{false: 0, true: Bands - 1} {
		p := Past{ByPeriod: byPeriod}
		p.Review = &Review{Nodes: 9,
			Models: []Model{{Ages: []eval.Moments{band(100, 1.5), band(9000, 1)}}}}
		if got := p.lastChangePoint(); got != want {
			t.Errorf("by period %v: band %d, want %d", byPeriod, got, want)
		}
	}
}
