package merge

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// checkTimeOfDay reports a conflict if the merged column needs times of day that a party may lack.
// That party could not import its file.
func (m *merger) checkTimeOfDay(c *column, merged *schemas.Column) {
	if len(merged.TimeOfDay) == 0 {
		return
	}
	for _, d := range m.drafts {
		if !c.isIn(d.Name) || hasTimeOfDay(d.Schema, c, merged) {
			continue
		}
		m.conflict("column %s takes its time of day from column %s, which is missing from %s; if that "+
			"party has only dates, the others must draft again with --ignore %[2]q; if its dates include "+
			"the time, add timeOfDay: [%[2]q] to the column in its draft", merged.Name,
			merged.TimeOfDay[0], d.Name)
	}
}

// hasTimeOfDay reports whether a draft shows that its file has the times of day of column c, in
// another column or in the same cells.
func hasTimeOfDay(draft *schemas.Schema, c *column, merged *schemas.Column) bool {
	isClock := func(name string) bool { return schemas.HoldsTimeOfDay(merged, name) }
	isHour := func(own schemas.Column) bool {
		return own.Part == schemas.PartHour && slices.Contains(c.names, own.Of)
	}
	return slices.ContainsFunc(draft.Ignore, isClock) || slices.ContainsFunc(draft.Columns, isHour)
}
