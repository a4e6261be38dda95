package merge

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// mergeHistory gives the schema the entities of all drafts, and their longest horizon.
func (m *merger) mergeHistory() {
	if slices.Contains(m.History, "none") {
		if len(m.History) > 1 || m.Horizon != "" {
			m.conflict("--history none excludes other entities and --horizon")
		}
		return
	}
	h, by := m.mergeHorizons(), m.History
	for _, d := range m.drafts {
		if d.Schema.History != nil && m.History == nil {
			by = appendNew(by, d.Schema.History.By)
		}
	}
	seen := map[string]bool{"": true}
	for _, entity := range by {
		names := m.useEntity(entity, h.Step != "" || m.History != nil)
		if sorted := strings.Join(slices.Sorted(slices.Values(names)), "+"); !seen[sorted] {
			seen[sorted], h.By = true, append(h.By, strings.Join(names, "+"))
		}
	}
	if len(h.By) > schemas.MaxEntities {
		m.conflict("the history has the entities %s; choose up to %d with --history",
			strings.Join(h.By, ", "), schemas.MaxEntities)
	}
	if h.By == nil {
		return
	}
	m.out.History = h
	for _, d := range m.drafts {
		if own := d.Schema.History; m.History == nil && (own == nil || len(own.By) != len(h.By)) {
			m.warn("%s has another history or none; all parties use that of %s, unless you pass --history",
				d.Name, strings.Join(h.By, ", "))
		}
	}
}

// mergeHorizons returns a history that has only its horizon and step.
func (m *merger) mergeHorizons() *schemas.History {
	h, first := &schemas.History{}, ""
	for _, d := range m.drafts {
		own := d.Schema.History
		if own == nil {
			continue
		}
		longest, common := schemas.HorizonAndStep(h)
		horizon, step := schemas.HorizonAndStep(own)
		switch {
		case first == "":
			first, h.Step = d.Name, own.Step
		case step != common:
			m.conflict("the step of the series is %s in %s, but %s in %s; export the same periods",
				cmp.Or(h.Step, "missing"), first, cmp.Or(own.Step, "missing"), d.Name)
		case horizon != longest && m.Horizon == "":
			m.warn("the drafts differ in their horizons; all parties use the longest, unless you pass " +
				"--horizon")
		}
		if horizon > longest {
			h.Horizon = own.Horizon
		}
	}
	switch _, step := schemas.HorizonAndStep(h); {
	case m.Horizon == "":
	case step == 0:
		m.conflict("--horizon: no draft describes time series; draft again with --horizon")
	default:
		var err error
		if h.Horizon, err = series.Horizon(m.Horizon, step); err != nil {
			m.conflict("%v", err)
		}
	}
	return h
}

// useEntity makes hashes of an entity's columns, and returns their merged names. It returns nil if
// one is ignored or missing for a party. The latter is a conflict if the entity is required.
func (m *merger) useEntity(entity string, required bool) (names []string) {
	switch {
	case m.find(entity) != nil:
		names = []string{entity}
	case entity == schemas.NodeEntity:
		return []string{entity}
	default:
		names = strings.Split(entity, "+")
	}
	for _, name := range names {
		switch c := m.find(name); {
		case c == nil || c.names[0] == m.out.Label:
			m.conflict("--history: %s is the label, or no draft has such a column", name)
		case slices.ContainsFunc(m.Ignore, func(other string) bool { return m.find(other) == c }):
			m.warn("the schema has no history of %s, because column %s is ignored", entity, name)
		case m.lacking(c) == "":
			continue
		case required:
			m.conflict("the entity column %s is missing from %s", name, m.lacking(c))
		default:
			m.warn("the schema has no history of %s, because column %s is missing from %s", entity, name,
				m.lacking(c))
		}
		return nil
	}
	for i, name := range names {
		c := m.find(name)
		if c.ignoredBy != nil {
			m.warn("the entity column %s is ignored in %s, but every node will store its hashes; to "+
				"prevent that, pass --ignore %[1]q", name, strings.Join(c.ignoredBy, ", "))
		}
		// mergeColumn prefers this definition to any that lists ids.
		hash := schemas.Column{Kind: schemas.Key, Entity: true,
			Inherit: slices.ContainsFunc(c.uses, func(u use) bool { return u.Inherit })}
		c.entity, c.uses, names[i] = true, append(c.uses, use{Column: hash}), c.names[0]
	}
	return names
}

// chooseNumber gives the history the first number of a draft that is still a numeric input.
func (m *merger) chooseNumber() {
	h := m.out.History
	for _, d := range m.drafts {
		own := d.Schema.History
		if h == nil || h.Totals || own == nil || own.Number == "" {
			continue
		}
		name := m.find(own.Number).names[0]
		if k := schemas.ColumnIndex(m.out, name); k >= 0 && m.out.Columns[k].Kind == schemas.Numeric {
			h.Number = cmp.Or(h.Number, name)
		}
		if name != h.Number {
			m.warn("the history does not use %s, the number of %s", own.Number, d.Name)
		}
	}
}
