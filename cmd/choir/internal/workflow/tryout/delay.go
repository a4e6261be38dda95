package tryout

import (
	"fmt"
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// matureRecords returns the records whose label is final under the schema's label delay, as an
// import would decide it: a file is as recent as its newest row, with or without a label. It also
// counts the labelled records that it leaves out.
func (c Config) matureRecords(records []*record) (mature []*record, immature int, err error) {
	label := c.Schema.LabelPlace()
	for _, file := range groupBy(records, func(r *record) int { return r.file }) {
		isImmature := schemas.Immature(c.Schema, file, func(r *record) float64 { return r.time })
		for _, r := range file {
			switch {
			case math.IsNaN(r.row[label]):
			case isImmature(r):
				immature++
			default:
				mature = append(mature, r)
			}
		}
	}
	if immature > 0 && len(mature) < minRows {
		return nil, 0, usererr.WithHint(fmt.Errorf("the label delay of %s leaves only %s of %d with a "+
			"final label; at least %d are required", c.Schema.LabelDelay, format.Count(len(mature), "row"),
			len(mature)+immature, minRows), "export a longer period, or shorten the label delay")
	}
	return mature, immature, nil
}
