package merge

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// The parties may have their own words for an outcome, but a word must not have two meanings.

// checkLabel reports a conflict if two drafts disagree about the meaning of the label's values.
func (m *merger) checkLabel(uses []use) {
	for i, a := range uses {
		for j, b := range uses {
			if i != j {
				m.checkMeanings(a, b)
			}
		}
		if i > 0 && !m.AsIs && !m.recommends() && hasOwnClasses(a, uses[:i]) {
			m.conflict("the label %s has no value in %s that an earlier draft lists; use the same names "+
				"in all files, or --positive for two values; if the classes differ, pass --as-is",
				a.Name, a.draft)
		}
	}
}

// checkMeanings checks the true and pending values of a against b.
func (m *merger) checkMeanings(a, b use) {
	for _, value := range a.OneOf {
		// Without noneOf, a label is false for every value that it does not list.
		if schemas.Lists(b.NoneOf, value) ||
			b.OneOf != nil && b.NoneOf == nil && !schemas.Declares(&b.Column, value) {
			m.conflict("the label %s is true for %q in %s, but false in %s; draft again with the same "+
				"--positive, or add the value to oneOf", a.Name, value, a.draft, b.draft)
		}
	}
	for _, value := range a.Pending {
		if schemas.Lists(slices.Concat(b.OneOf, b.NoneOf, b.Categories), value) {
			m.conflict("the label %s is pending for %q in %s, but final in %s; draft again with the "+
				"same --pending", a.Name, value, a.draft, b.draft)
		}
	}
	if a.NoneOf != nil && b.OneOf != nil && b.NoneOf == nil && !m.AsIs {
		m.conflict("an unlisted value of the label %s is pending in %s, but false in %s; draft the "+
			"latter with --public-values, or pass --as-is to make it false for all", a.Name, a.draft,
			b.draft)
	}
}

// hasOwnClasses reports whether u and the earlier drafts list classes, but none in common.
func hasOwnClasses(u use, earlier []use) bool {
	own := slices.DeleteFunc(slices.Clone(u.Categories), schemas.IsFiller)
	var others []string
	for _, e := range earlier {
		others = append(others, slices.DeleteFunc(slices.Clone(e.Categories), schemas.IsFiller)...)
	}
	return len(own) > 0 && len(others) > 0 &&
		!slices.ContainsFunc(own, func(class string) bool { return schemas.Lists(others, class) })
}

// recommends reports whether the label's values are items, of which each party may have its own.
func (m *merger) recommends() bool {
	return m.out.Baskets || slices.ContainsFunc(m.drafts[0].Schema.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Sequence })
}
