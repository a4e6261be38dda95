package inference

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// maxBasket is the maximum number of items in the outcome of one row. One feedback has at most
// maxRows labels in all.
const maxBasket = 1024

// outcome is feedback on one row of a prediction.
type outcome struct {
	store.Outcome
	row    int   // index among the rows at hand
	labels []any // as they were sent, one for each of Rows
}

// outcomes gives a prediction's rows their labels. The rows are in the store's schema, which only
// those with an outcome may grow.
func (f *Feedback) outcomes(sent *inputRestorer, rows []schemas.Row) ([]outcome, error) {
	own := sent.growth.Schema()
	first, number := 0, max(f.Row, 1) // of the first row with an outcome: index, and place from 1
	switch alone := sent.p.resent && len(rows) == 1; {
	case f.Row < 0 || f.Row > maxRows || f.Row > len(rows) && !alone:
		return nil, fmt.Errorf("row is %d, and the prediction has %d rows, from 1", f.Row, len(rows))
	case f.Row > 0 && !alone:
		first, rows = f.Row-1, rows[f.Row-1:f.Row]
	}
	baskets := own.LabelColumn().Kind == schemas.ID
	values, err := f.byRow(len(rows), baskets)
	if err != nil {
		return nil, err
	}
	var all []outcome
	labels := 0
	for i, v := range values {
		if v == nil {
			continue
		}
		o := outcome{row: first + i, Outcome: store.Outcome{ID: f.PredictionID, Basket: baskets}}
		if number+i > 1 {
			o.ID = fmt.Sprintf("%s/%d", f.PredictionID, number+i)
		}
		if err := sent.restore(o.row, rows[i]); err != nil {
			return nil, err
		}
		if err := o.label(sent, rows[i], v); err != nil {
			return nil, fmt.Errorf("outcome: %w", err)
		}
		if all, labels = append(all, o), labels+len(o.labels); labels > maxRows {
			return nil, fmt.Errorf("outcome: more than %d items; send some rows later", maxRows)
		}
	}
	if all == nil {
		return nil, fmt.Errorf("outcome: label %s: the value is missing", own.Label)
	}
	return all, nil
}

// byRow returns the outcome of each of n rows; nil for one that is not known yet.
func (f *Feedback) byRow(n int, baskets bool) ([]any, error) {
	values, several := f.Outcome.([]any)
	if !several || baskets && n == 1 && len(values) != 1 {
		values = []any{f.Outcome}
	}
	if len(values) != n {
		return nil, fmt.Errorf("outcome: %d given for a prediction of %d rows; "+
			"name one with row, or send null for those that come later", len(values), n)
	}
	return values, nil
}

// label makes the rows of an outcome from a label or a basket.
func (o *outcome) label(sent *inputRestorer, row schemas.Row, v any) error {
	items, several := v.([]any)
	switch {
	case !several:
		items = []any{v}
	case !o.Basket:
		return errors.New("several values for one row, which only a recommender takes")
	case len(items) == 0 || len(items) > maxBasket:
		return fmt.Errorf("a basket of %d items, want 1 to %d", len(items), maxBasket)
	}
	for _, item := range items {
		labelled, err := sent.withLabel(row, item)
		if err != nil {
			return err
		}
		o.Rows = append(o.Rows, labelled)
	}
	o.labels = items
	return nil
}
