package scorecard

import "choir.example/model"

// ValidationSheet is a Sheet for one model on validation rows. Unlike later rows, these reach back
// to the start of each series, where the naive forecasts have nothing to repeat and any model beats
// them. Its metrics therefore leave out the first season, if a quarter of the rows remain.
type ValidationSheet struct{ all, seasonal *Sheet }

// NewValidationSheet is like NewSheet.
func (s Scorer) NewValidationSheet(k *Known) *ValidationSheet {
	return &ValidationSheet{s.NewSheet(k), s.NewSheet(k)}
}

// Add scores a batch. It calls the model once for each row, in order.
func (v *ValidationSheet) Add(b Batch, p Predictor) {
	var seasonal Batch
	var kept []float32
	width := v.all.scorer.Outputs
	v.all.Add(b, func(some Batch, x, outputs []float32) {
		p(some, x, outputs)
		for i, n := range some.Naive {
			if n.HasSeason {
				seasonal.Rows, seasonal.Naive = append(seasonal.Rows, some.Rows[i]), append(seasonal.Naive, n)
				kept = append(kept, outputs[i*width:][:width]...)
			}
		}
	})
	v.seasonal.Add(seasonal, func(_ Batch, _, outputs []float32) { kept = kept[copy(outputs, kept):] })
}

// AddMisses is like Sheet.AddMisses.
func (v *ValidationSheet) AddMisses(n int64) { v.all.AddMisses(n) }

// Evaluation returns the model's sums on all rows.
func (v *ValidationSheet) Evaluation() model.Evaluation { return v.all.Evaluation(0) }

// Card is like Sheet.Card. Its rows and its weight count the first season too.
func (v *ValidationSheet) Card() Card {
	all, seasonal := v.all.Card(0), v.seasonal.Card(0)
	if v.all.scorer.Stats.Schema().SplitBy != "" && all.Folds < MinGroups {
		all.Folds = 0 // all nodes have the same few days, so they must not add up to a verdict
	}
	if 4*seasonal.Rows < all.Rows || seasonal.Folds < MinGroups {
		return all
	}
	seasonal.Rows = all.Rows
	return seasonal.WithWeight(all.Weight)
}
