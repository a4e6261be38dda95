package tryout

import (
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// matureRecords returns the records whose label is final under the schema's label delay, as an
// import would decide it: a file is as recent as its newest row, with or without a label. It also
// counts the labelled records that it leaves out.
func (c Config) matureRecords(records []*record) (mature []*record, immature int, err error) {
	m := schemas.NewMaturity(c.Schema)
	if m == nil {
		return records, 0, nil
	}
	newest, now := slices.Repeat([]int64{math.MinInt64}, len(c.Files)), time.Now().Unix()
	for _, r := range records {
		newest[r.file] = m.Newest(newest[r.file], r.row, now)
	}
	for _, r := range records {
		if m.Mature(r.row, newest[r.file]) {
			mature = append(mature, r)
		} else if m.Labelled(r.row) {
			immature++
		}
	}
	if immature > 0 && len(mature) < minRows {
		return nil, 0, usererr.WithHint(fmt.Errorf("the label delay of %s leaves only %s of %d with a "+
			"final label; at least %d are required", c.Schema.LabelDelay, format.Count(len(mature), "row"),
			len(mature)+immature, minRows), "export a longer period, or shorten the label delay")
	}
	return mature, immature, nil
}
