package tryout

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/releasegate"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// clearlyWorse stands for the verdict NotBetter with Decision.Worse.
const clearlyWorse scorecard.Verdict = "worse"

// isHeld reports whether the release gate would hold a first release.
func isHeld(r state.Release) bool {
	e := r.Variants[0].Evaluation
	own := releasegate.Score{Rows: e.Examples, Values: e.Figures(r.Task()), Baseline: e.Baseline}
	own.Sums.Sums = e.Sums
	d := releasegate.Decide(releasegate.Evidence{Task: r.Task(), Log: r.Log(),
		Variants: []releasegate.Variant{{Score: own}}})
	return d.Why.Is(reasons.WorseThanBaseline)
}

// wantEverywhere checks one shop's result of try, its backtest, and the status of a release that
// was evaluated on the same rows. onNode is the verdict of the node's own status.
func wantEverywhere(
	t *testing.T, want scorecard.Verdict, r *Result, release state.Release, onNode scorecard.Verdict,
) {
	t.Helper()
	worse := want == clearlyWorse
	if worse {
		want = scorecard.NotBetter
	}
	r.OneShop = true
	r.Split.Newest = true
	printed := scorecard.NotBetter
	if strings.HasPrefix(r.Headline(), "The model is better") {
		printed = scorecard.Better
	} else if strings.Contains(r.Headline(), "too few") {
		printed = scorecard.TooFewRows
	}
	status := metricfmt.StandingOf(new(state.State).Standing(release))
	for caller, got := range map[string]scorecard.Verdict{
		"try's JSON": r.AgainstBaseline, "try's headline": printed, "node status": onNode,
		"the release": scorecard.Verdict(status.Baseline.Verdict), "status": status.Headline.Verdict,
	} {
		if got != want {
			t.Errorf("%s says %s, want %s", caller, got, want)
		}
	}
	if key := string(r.BacktestKey()); !strings.Contains(key, fmt.Sprintf("verdict: %q", want)) {
		t.Errorf("want %s in %s", want, key)
	}
	for caller, got := range map[string]bool{
		"try's headline": strings.Contains(r.Headline(), "worse"),
		"the backtest":   strings.Contains(string(r.BacktestKey()), "worse: true"),
		"status":         status.Headline.IsWorse(),
		"the gate":       isHeld(release),
	} {
		if got != worse {
			t.Errorf("%s says worse: %v, want %v", caller, got, worse)
		}
	}
	if (r.Outcome == tooFewRows) != (want == scorecard.TooFewRows) {
		t.Errorf("the outcome is %s, but the verdict is %s", r.Outcome, want)
	}
}

func TestCallersAgreeOnTheSameBaskets(t *testing.T) {
	// Buy-again scores 0.3 on whole baskets, and popularity 0.1 on these and on new items.
	for name, c := range map[string]struct {
		baskets       int
		whole, unseen float64
		want          scorecard.Verdict
	}{
		"ahead on whole baskets":  {400, .4, .1, scorecard.Better},
		"ahead on new items":      {400, .3, .2, scorecard.Better},
		"beats only popularity":   {400, .3, .1, scorecard.NotBetter},
		"just below buy-again":    {400, .294, .1, scorecard.NotBetter},
		"significant, but tiny":   {4000, .31, .105, scorecard.NotBetter},
		"behind on whole baskets": {400, .2, .2, clearlyWorse},
		"behind on new items":     {400, .4, .02, clearlyWorse},
		"a lead needs more rows":  {60, .3, .12, scorecard.TooFewRows},
		"too few baskets":         {49, .9, .9, scorecard.TooFewRows},
	} {
		for _, problem := range []schemas.Problem{schemas.Baskets, schemas.Events} {
			kind := problem.TaskKind(schemas.ID)
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				served := outcomes(c.baskets, c.whole, c.unseen, .02)
				b := &basketTrial{trial: trial{nodes: make([]node, 1)}, shopLog: &purchaseLog{},
					served: [][]basket.Outcome{served}, alone: [][]basket.Outcome{served}}
				if problem == schemas.Events {
					b.Config = eventConfig(t)
					b.shopLog = &eventLog{}
					for i := range served {
						served[i].Next = true
					}
				}
				r := &Result{}
				r.compareBaskets(b)
				sum := basket.Sum(served)
				release := state.Release{Label: kind, Variants: []state.Variant{{
					Evaluation: state.Evaluation{Nodes: 1, Examples: sum.Examples, Sums: sum.Sums,
						Values: task.Values(scorecard.LogOfKind(kind).Task(), &sum)}}}}
				wantEverywhere(t, c.want, r, release, metricfmt.BasketsOf(sum.Examples, sum.Sums).Verdict)
			})
		}
	}
}

func TestCallersAgreeOnTheSameRows(t *testing.T) {
	// The model's logit is the input times `slope`. The input has a share `noise` of random values.
	for name, c := range map[string]struct {
		rows, groupSize, positiveEvery int
		slope, noise                   float64
		want                           scorecard.Verdict
	}{
		"learns":             {400, 1, 2, 4, .3, scorecard.Better},
		"guesses":            {400, 1, 2, .4, 1, scorecard.NotBetter},
		"is sure of guesses": {400, 1, 2, 16, 1, clearlyWorse},
		"is a little behind": {8000, 1, 2, -.4, .97, scorecard.NotBetter},
		"is reversed":        {400, 1, 2, -4, .3, clearlyWorse},
		"49 rows":            {49, 1, 2, 4, 0, scorecard.TooFewRows},
		"50 rows":            {50, 1, 2, 4, 0, scorecard.Better},
		"40 groups":          {400, 10, 2, 4, 0, scorecard.TooFewRows},
		"9 positive rows":    {360, 1, 40, 4, 0, scorecard.TooFewRows},
		"10 positive rows":   {400, 1, 40, 4, 0, scorecard.Better},
	} {
		t.Run(name, func(t *testing.T) {
			schema, err := schemas.ParseSchema([]byte(`{"name":"t","unit":"row","label":"y","columns":[
				{"name":"x","kind":"numeric","max":1},{"name":"y","kind":"boolean"},
				{"name":"g","kind":"key","group":true}]}`))
			if err != nil {
				t.Fatal(err)
			}
			rng := rand.New(rand.NewPCG(1, 2))
			var rows []schemas.Row
			var shop node
			for i := range c.rows {
				group := i / c.groupSize
				y := float64(1 - min(i%c.positiveEvery, 1))
				x := y
				if rng.Float64() < c.noise {
					x = rng.Float64()
				}
				rows = append(rows, schemas.Row{x, y, float64(group), 0})
				shop.testRecords = append(shop.testRecords,
					&record{row: rows[i], time: math.NaN(), group: int32(group)})
			}
			stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
			if err != nil {
				t.Fatal(err)
			}
			s := scorecard.Scorer{Task: task.ByKind(schemas.Boolean), Stats: stats, Outputs: 1}
			known := scorecard.NewKnown(schema)
			known.Add(rows)
			batch := scorecard.Batch{Rows: rows}
			predict := func(b scorecard.Batch, _, outputs []float32) {
				for i, row := range b.Rows {
					outputs[i] = float32(c.slope * (row[0] - .5))
				}
			}

			// choir try keeps a score for each row.
			scores := []scorecard.Scores{s.Score(batch, predict)}
			m := &Model{scorer: scorer{s, &dataset.Dataset{Schema: schema}}, servedScores: scores,
				sharedScores: scores, Federated: scorecard.Combine(s.Task, scores...)}
			r := &Result{BestModel: m, Models: []*Model{m}, task: s.Task}
			r.conclude(&fleet{data: m.data, evaluated: []node{shop}}, localModels{perNode: scores},
				s.ScoreBaselines(batch, known))

			// A node keeps only sums, which the leader stores with the release.
			sheet := s.NewValidationSheet(known)
			sheet.Add(batch, predict)
			e := sheet.Evaluation()
			counter := baseline.NewCounter(s.Task, stats)
			counter.Add(rows, nil)
			card := baseline.CardScalars(schema, sheet.Card(), false)
			stored := baseline.Measure(schema, &e, counter.Scalars()).
				WithCard(schema, card, counter.Scalars(), e.Examples, 1)
			release := state.Release{Variants: []state.Variant{{Evaluation: state.Evaluation{Nodes: 1,
				Examples: e.Examples, Values: task.Values(s.Task, &e), Baseline: stored}}}}

			size := scorecard.NewSizeCounter(schema)
			for i, row := range rows {
				size.Add(row, i/c.groupSize)
			}
			onNode := sheet.Card().Message(schemas.Boolean, false, size.Size()).Verdict
			wantEverywhere(t, c.want, r, release, scorecard.Verdict(onNode))
			if stored.Scorecard.Verdict != string(r.AgainstBaseline) {
				t.Errorf("the release stores %q", stored.Scorecard.Verdict)
			}
		})
	}
}
