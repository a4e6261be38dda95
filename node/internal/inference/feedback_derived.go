package inference

import (
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// This file handles feedback for a label that the schema derives from its cell.

// fillStarts gives the rows that were predicted without a time the time in the feedback's inputs,
// if the label is measured from it. It reports whether it used a time without a zone.
func (f *Feedback) fillStarts(own *schemas.Schema, rows []schemas.Row) (zoneless bool, _ error) {
	since := own.LabelColumn().Since
	in := inputs{tensors: f.Inputs}.without(func(t Tensor) bool { return t.Name != since })
	if since == "" || in.tensors == nil {
		return false, nil
	}
	times, space := *own, new(scratch)
	times.Columns = slices.DeleteFunc(slices.Clone(own.Columns), func(c schemas.Column) bool {
		return c.Name != since && c.Part == "" && c.Name != own.Label
	})
	sent, err := readRows(&times, in, new(predictor.Warnings).Add, space)
	if err != nil {
		return false, err
	}
	if len(sent) == 1 && f.Row > 0 && f.Row <= len(rows) {
		rows = rows[f.Row-1 : f.Row]
	}
	start, _ := own.Place(since)
	for i, row := range rows {
		if !math.IsNaN(row[start]) {
			continue
		}
		if len(sent) != len(rows) {
			return false, fmt.Errorf("input %s: got %d values for a prediction of %d rows", since,
				len(sent), len(rows))
		}
		rows[i], zoneless = slices.Clone(row), hasZonelessTime(&times, in, space)
		for _, c := range times.Columns {
			if c.Name != own.Label {
				to, _ := own.Place(c.Name)
				from, _ := times.Place(c.Name)
				rows[i][to] = sent[i][from]
			}
		}
	}
	return zoneless, nil
}

// checkEnd rejects an impossible date as the outcome v of a label with Since. `row` is the labelled
// row. Only the release says whether the duration may be negative, because any import can extend
// the table's range.
func checkEnd(own, release *schemas.Schema, row schemas.Row, v any, now time.Time) error {
	label := own.LabelColumn()
	// Without a start, Elapsed returns nil for a date, and a number or duration unchanged.
	if elapsed, _ := schemas.Elapsed(own, label, math.NaN(), v); elapsed != nil {
		return nil
	}
	const day = 24 * 60 * 60 // more than a mistaken time zone can explain
	at, _ := own.Place(label.Since)
	seconds := row[own.LabelPlace()] * schemas.DurationUnit(label.Duration).Seconds()
	switch start := schemas.StoredTime(row[at]); {
	case seconds < 0 && release.LabelColumn().Min >= 0:
		return fmt.Errorf("label %s: the date is before %s; correct it, or add its time of day",
			label.Name, label.Since)
	case !start.IsZero() && float64(start.Unix())+seconds > float64(now.Unix()+day):
		return fmt.Errorf("label %s: the date is in the future; report it once it has happened",
			label.Name)
	}
	return nil
}

// checkSign rejects a negative duration as the label of a row, if training would read it as 0.
func checkSign(own, release *schemas.Schema, row schemas.Row) error {
	label := own.LabelColumn()
	if label.Duration != "" && row[own.LabelPlace()] < 0 && release.LabelColumn().Min >= 0 {
		return fmt.Errorf("label %s: the duration is negative, but the model's min is not; correct it",
			label.Name)
	}
	return nil
}

// storedAs describes the value of a derived label, if the feedback has a single outcome.
func storedAs(own *schemas.Schema, outcomes []outcome) string {
	label := own.LabelColumn()
	if !schemas.IsDerived(label) || len(outcomes) != 1 {
		return ""
	}
	x := outcomes[0].Rows[0][own.LabelPlace()]
	if label.Kind == schemas.Boolean {
		return fmt.Sprint(x == 1)
	}
	return fmt.Sprint(math.Round(100*x)/100, " ", label.Duration)
}
