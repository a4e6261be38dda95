package tryout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// noisyShops sells 20 items at two shops, with normal noise. Both are closed on day 146. From day
// 135, sales rise by `surge` a day.
func noisyShops(t *testing.T, surge float64) Config {
	rng := rand.New(rand.NewPCG(1, 0))
	c := dailyLines(t, 150, func(day int) (lines []string) {
		for i := range 40 {
			sold := float64(100+i) + 10*rng.NormFloat64() + surge*float64(max(day-134, 0))
			if day != 146 {
				lines = append(lines, fmt.Sprintf("s%d,i%d,0,%.0f", i/20, i%20, sold))
			}
		}
		return lines
	})
	c.NodesBy = "shop"
	return c
}

func TestTryReportsTheMixAndItsCoverage(t *testing.T) {
	tier.Long.Require(t)
	r := run(t, noisyShops(t, 0))
	c := r.Mix.Coverage
	if c.Steps != 7 || c.Totals != 40*27 || c.Periods != 40*4 || math.Abs(c.Interval-.8) > .05 {
		t.Errorf("%+v", c)
	}
	for _, s := range c.Stock { // 0.1 is three standard errors
		if math.Abs(s.Reached-s.Probability) > .1 {
			t.Errorf("%+v", s)
		}
	}
	m := r.BestModel
	if m.Federated.Primary() == m.Shared.Primary() || r.SharedNote() != "" {
		t.Errorf("the mix scores %v, and the trees %v. %s", m.Federated, m.Shared, r.SharedNote())
	}
	job := string(m.JobFile("m", "s"))
	if m.Job.Quantiles != nil || strings.Contains(job, "quantiles") {
		t.Error("the job has quantiles:\n", job)
	}
	if verdict := r.Verdict(); r.Outcome != baselineWins || strings.Contains(verdict, "Use the") {
		t.Error(verdict)
	}
	var page strings.Builder
	err := r.WriteHTML(&page)
	if err != nil || !strings.Contains(page.String(), "<th>last year</th>") ||
		!strings.Contains(page.String(), "interval covered "+percent(c.Interval)) {
		t.Error("the report lacks the mix: ", err)
	}
	text, err := json.Marshal(r.ForJSON())
	if !strings.Contains(string(text), `"mix":{"weights":[{"node":"s0","model":`) {
		t.Error(string(text), err)
	}

	// The last days lie in the test period. They must lower the coverage, but not move the weights.
	surge := run(t, noisyShops(t, 10))
	if !slices.Equal(surge.Mix.Weights, r.Mix.Weights) || surge.Mix.Coverage.Stock[2].Reached > .7 {
		t.Errorf("%+v, %+v; without the surge %+v", surge.Mix, surge.Mix.Coverage, r.Mix)
	}
	for _, line := range surge.largestSeries[0].Lines {
		if closed := line.Y[len(line.Y)-4]; !math.IsNaN(closed) {
			t.Errorf("%s is %v on a closed day", line.Name, closed)
		}
	}
}

// Otherwise the mix would count as a gain from federation.
func TestRivalModelsAreMixedToo(t *testing.T) {
	tier.Long.Require(t)
	c := dailyLines(t, 60, risingLines)
	f := mustLoad(t, c).deployed()
	trial, err := newTrial(c, f, candidates(f.data)[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := trial.runFederation(t.Context(), withNodeColumn(trial.data, f.nodes)); err != nil {
		t.Fatal(err)
	}
	s, err := newScorer(trial.federated.model, trial.data)
	if err := cmp.Or(err, trial.personalise(t.Context())); err != nil {
		t.Fatal(err)
	}
	m := trial.evaluate(s)
	// The federated model stands in for the pooled one.
	pooled := m.testOnAll(f.evaluated, trial.federated.model)
	if pooled.Primary() != m.Federated.Primary() || pooled.Primary() == m.Shared.Primary() {
		t.Errorf("pooled %v, served %v, trees %v", pooled, m.Federated, m.Shared)
	}
}
