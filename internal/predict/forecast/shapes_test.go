package forecast

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/model"
)

// erraticLines has an item with returns and gaps, one with a single sale, one with only returns,
// and one that starts in the last step.
func erraticLines(t *testing.T, job *schemas.Schema, steps int) (lines []schemas.Row) {
	_, length := schemas.HorizonAndStep(job.History)
	rng := rand.New(rand.NewPCG(1, 2))
	add := func(step int, item string, sold int) {
		at := monday.Add(time.Duration(step)*length + length/2)
		row := schemas.NewTerms(&schemas.Schema{}, job).Convert(nil)
		for i, text := range []string{at.Format(time.DateTime), item} {
			from, to := job.Place(job.Columns[i].Name)
			must(t, schemas.FromText(&job.Columns[i], text, row[from:to]))
		}
		row[job.LabelPlace()] = float64(sold)
		lines = append(lines, row)
	}
	for step := range steps {
		if step%7 != 6 && step/9%5 != 4 {
			add(step, "erratic", rng.IntN(12)-2)
			add(step, "returned", -1)
		}
	}
	if steps > 0 {
		add(0, "once", 3)
		add(steps-1, "new", 5)
		add(steps, "new", 0)
	}
	return lines
}

func TestEveryTableGivesFiniteForecasts(t *testing.T) {
	now := monday.AddDate(9, 0, 0)
	for _, c := range []struct {
		step, horizon string
		steps         int
	}{{"1h", "24h", 900}, {"1d", "14d", 800}, {"7d", "28d", 130}, {"30d", "90d", 40}} {
		job := &schemas.Schema{Name: "lines", Unit: "line", Label: "n",
			History: &schemas.History{By: []string{"item"}, Step: c.step, Horizon: c.horizon,
				Totals: true},
			Columns: []schemas.Column{{Name: "at", Kind: schemas.Time, Zone: "UTC"},
				{Name: "item", Entity: true}, {Name: "n", Kind: schemas.Numeric, Max: 100}}}
		job.Complete()
		must(t, job.Validate())
		job = job.WithoutKeys()
		s := &shop{recipe: totals.NewRecipe(job)}
		lines := erraticLines(t, job, c.steps)
		tables := map[string]*totals.Table{"whole": totals.Of(job, now, lines)}
		for _, steps := range []int{0, 1, 2, 9, 15} {
			tables[fmt.Sprint(steps, " steps")] = totals.Of(job, now, erraticLines(t, job, steps))
		}
		survey := totals.NewSurvey(job, job.History)
		for _, line := range lines {
			survey.Add("", line, now.Unix(), now.Unix())
		}
		b := totals.NewBuilder(job, job.History, survey.Coverage(now))
		for _, line := range lines {
			b.Add(line)
		}
		b.Shrink(tables["whole"].Bytes() * 3 / 4)
		tables["shrunk"] = b.Table()

		network, err := model.Spec{Input: []int{job.Features()}, Loss: "squared",
			Layers: []model.LayerSpec{{Kind: "dense", Units: 1}}}.Compile()
		must(t, err)
		s.model = &model.Model{Network: network, Schema: job}
		examples := s.recipe.Examples(tables["whole"])
		s.model.Statistics, err = schemas.NewStatistics(job, schemas.Collect(job, examples))
		must(t, err)
		for name, table := range tables {
			t.Run(c.step+"/"+name, func(t *testing.T) { s.wantFinite(t, table) })
		}
	}
}

func (s *shop) wantFinite(t *testing.T, table *totals.Table) {
	steps := totals.Horizon(s.model.Schema.History)
	mix := New(s.model, rule{s, noCorrection}, table, table.End()-1)
	if w := mix.Weights(); !(math.Abs(w.apply(parts{1, 1, 1, 1})-1) < 1e-9) {
		t.Errorf("weights: %v", w)
	}
	cover := mix.Cover(steps, .9)
	for _, series := range table.Active(table.End() - 1) {
		rows := s.recipe.NewGrid(table, steps).Rows(series)
		s.recipe.Complete(table, rows)
		outputs := make([]float32, len(rows))
		mix.Adjust(rows, outputs)
		var values []float64
		for i, row := range rows {
			value := s.model.Statistics.Value(outputs[i])
			values = append(values, value)
			if low, high := mix.Window(row, value); !(0 <= low && low <= high && value < 50) {
				t.Fatalf("%v: %v in %v to %v", series.Names, value, low, high)
			}
		}
		if stock := cover.Stock(rows, values); !(stock >= 0 && stock < 100*float64(steps)) {
			t.Errorf("%v: stock %v", series.Names, stock)
		}
	}
}
