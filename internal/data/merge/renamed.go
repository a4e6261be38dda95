package merge

import (
	"slices"

	"choir.example/internal/data/validate"
)

// checkRenamed reports a conflict if the drafts seem to have different names for an input. Each name
// would become an input that is empty for the other parties.
func (m *merger) checkRenamed() {
	var inputs []validate.Input
	for _, merged := range m.out.Columns {
		c := m.find(merged.Name)
		if !merged.Feature() || merged.Of != "" || merged.Name == m.out.Label || m.isKept(c) {
			continue
		}
		input := validate.Input{Name: merged.Name, Kind: merged.Kind}
		for _, d := range m.drafts {
			input.In = append(input.In, c.isIn(d.Name))
		}
		inputs = append(inputs, input)
	}
	var names []string
	for _, d := range m.drafts {
		names = append(names, d.Name)
	}
	found := validate.Renamed(inputs, names)
	for _, text := range found {
		m.conflict("%s", text)
	}
	if found != nil {
		m.conflict("if they are one column, list one name under the other's aliases in a draft; " +
			"otherwise pass --keep COLUMN or --ignore COLUMN for one of them")
	}
}

// isKept reports whether Options.Keep names the column.
func (m *merger) isKept(c *column) bool {
	return slices.ContainsFunc(m.Keep, func(kept string) bool { return m.find(kept) == c })
}
