package inference

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// maxBasket is the maximum number of items in the outcome of one row. In addition, one feedback
// request may have at most maxRows labels in total.
const maxBasket = 1024

// outcome is the feedback for one row of a prediction.
type outcome struct {
	store.Outcome
	row int // row is the index of this outcome's input row in prediction.rows.
	// labels holds the label values as the client sent them, one for each element of Outcome.Rows.
	labels []any
}

// outcomes pairs the feedback's labels with a prediction's input rows. The rows must already be
// converted to the table's schema. A row whose outcome is not known yet is skipped, so that its
// values are not added to the schema.
//
// It skips and counts the rows that lack a required owner, as an import does.
func (f *Feedback) outcomes(
	table *store.Store, sent *inputRestorer, rows []schemas.Row, now time.Time,
) (all []outcome, guests int, _ error) {
	own := sent.growth.Schema()
	// The feedback applies either to all of the prediction's rows or to just one. `first` is the
	// index in `rows` of the first row that it applies to. `number` is that row's position in the
	// original request, counted from 1.
	first, number := 0, max(f.Row, 1)
	switch alone := sent.p.resent && len(rows) == 1; {
	case f.Row < 0 || f.Row > maxRows || f.Row > len(rows) && !alone:
		return nil, 0, fmt.Errorf("row is %d; expected 1 to %d, the number of rows in the prediction",
			f.Row, len(rows))
	case f.Row > 0 && !alone:
		first, rows = f.Row-1, rows[f.Row-1:f.Row]
	}
	baskets := own.LabelColumn().Kind == schemas.ID
	values, err := f.byRow(len(rows), baskets)
	if err != nil {
		return nil, 0, err
	}
	labels := 0
	for i, v := range values {
		if v == nil {
			continue
		}
		o := outcome{row: first + i, Outcome: store.Outcome{ID: f.PredictionID, Basket: baskets}}
		o.Aliases = aliasesByRow(sent.byRow[o.row])[o.row]
		if number+i > 1 {
			o.ID = fmt.Sprintf("%s/%d", f.PredictionID, number+i)
		}
		if err := sent.restore(o.row, rows[i]); err != nil {
			return nil, 0, err
		}
		if err := sent.settleGuest(table, o.row, rows[i]); err != nil {
			return nil, 0, err
		}
		if lacksRequiredOwner(own, rows[i]) {
			guests++
			continue
		}
		if err := o.label(sent, rows[i], v, now); errors.Is(err, schemas.ErrNotBoolean) {
			return nil, 0, fmt.Errorf("outcome: %w; give the outcome as true or false, even if your data "+
				"files use other words for it", err)
		} else if err != nil {
			return nil, 0, fmt.Errorf("outcome: %w", err)
		}
		if all, labels = append(all, o), labels+len(o.labels); labels > maxRows {
			return nil, 0, fmt.Errorf("outcome: more than %d items; send the feedback in several requests",
				maxRows)
		}
	}
	if all == nil && guests == 0 {
		return nil, 0, fmt.Errorf("outcome: label %s: the value is missing", own.Label)
	}
	return all, guests, nil
}

func lacksRequiredOwner(s *schemas.Schema, row schemas.Row) bool {
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		if !c.Owner || !c.Required {
			return false
		}
		at, _ := s.Place(c.Name)
		return math.IsNaN(row[at])
	})
}

// byRow returns the outcome of each of n rows. An outcome that is not known yet is nil.
func (f *Feedback) byRow(n int, baskets bool) ([]any, error) {
	values, several := f.Outcome.([]any)
	if !several || baskets && n == 1 && len(values) != 1 {
		values = []any{f.Outcome}
	}
	if len(values) != n {
		return nil, fmt.Errorf("outcome: got %d values for a prediction of %d rows; send one value per "+
			"row (null if the outcome is not known yet), or select one row with the \"row\" field",
			len(values), n)
	}
	return values, nil
}

// label creates the training rows for one outcome by adding the label v to the input row. For a
// recommender, v may be a list of items, and each item produces one row.
func (o *outcome) label(sent *inputRestorer, row schemas.Row, v any, now time.Time) error {
	items, several := v.([]any)
	switch {
	case !several:
		items = []any{v}
	case !o.Basket:
		return errors.New("only a recommender accepts several values for one row")
	case len(items) == 0 || len(items) > maxBasket:
		return fmt.Errorf("the basket has %d items; expected 1 to %d", len(items), maxBasket)
	}
	for _, item := range items {
		labelled, err := sent.withLabel(row, item)
		if err != nil {
			return err
		}
		o.Rows = append(o.Rows, labelled)
	}
	o.labels = items
	own := sent.growth.Schema()
	release := sent.p.model.Schema
	// A date was read in the table's time zone, which the release may not share. Keep the result.
	if own.LabelColumn().Since != "" {
		o.labels = []any{schemas.ToText(own.LabelColumn(), o.Rows[0][own.LabelPlace():])}
		if err := checkEnd(own, release, o.Rows[0], v, now); err != nil {
			return err
		}
	}
	return checkSign(own, release, o.Rows[0])
}
