package merge

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// mergeColumn merges the drafts' definitions of a column. It returns false if the merged schema
// ignores the column.
func (m *merger) mergeColumn(c *column, key bool) (out schemas.Column, ok bool) {
	if len(c.uses) == 0 {
		return out, false
	}
	// A column that identifies customers or orders for one party is an input for none.
	uses := preferring(c.uses, func(u use) bool { return u.Owner })
	uses = preferring(uses, func(u use) bool { return u.Group })
	uses = preferring(uses, func(u use) bool { return u.Session || u.Event || u.Search })
	uses = preferring(uses, func(u use) bool { return u.Cancelled && !m.out.Baskets })
	uses = preferring(uses, func(u use) bool { return c.entity && u.Entity })
	// A draft in which the column is only a key ignores it as an input.
	for _, u := range uses {
		if u.Kind == schemas.Key {
			c.ignoredBy = append(c.ignoredBy, u.draft)
		}
	}
	uses = preferring(uses, func(u use) bool { return u.Kind != schemas.Key })
	if c.names[0] == m.out.Label {
		m.checkLabel(uses)
	}
	out = uses[0].Column
	out.Name = c.names[0]
	if out.Cancelled && !m.out.Baskets && m.out.History == nil { // after --history none
		return out, false
	}
	if out.Of == "" { // a derived column is not read from files
		out.Aliases = append([]string(nil), c.names[1:]...)
	}
	if out.Feature() && !m.isInput(c) {
		return schemas.Column{Name: out.Name, Aliases: out.Aliases, Kind: schemas.Key, Key: true}, key
	}
	for _, u := range uses[1:] {
		if !m.unifyKinds(&out, &u, uses[0]) {
			return out, false
		}
		m.checkGuests(uses[0], u)
		m.checkGuests(u, uses[0])
		m.combine(&out, u)
	}
	if slices.ContainsFunc(out.Categories, schemas.IsFiller) {
		schemas.SetList(m.out, &out, out.Categories)
	}
	inAll := len(uses) == len(m.drafts)
	out.Required, out.Shareable = out.Required && inAll, out.Shareable && inAll
	out.Key, out.Open = key, out.Open && !key
	out.Group = slices.ContainsFunc(c.uses, func(u use) bool { return u.Group })
	out.Inherit = out.Inherit && !out.Group
	out.Entity = c.entity && !out.Owner
	out.Keep = out.Keep && out.Kind != schemas.Key // see mergeTotals
	return out, out.Key || !schemas.IsOnlyKey(&out)
}

// preferring returns the definitions that satisfy a condition, or all of them if none does.
func preferring(uses []use, condition func(use) bool) []use {
	if !slices.ContainsFunc(uses, condition) {
		return uses
	}
	return slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return !condition(u) })
}

// isInput decides whether to use a column that is an input in at least one draft. A party may have
// ignored it because it holds personal data or reveals the label, so one objection suffices.
func (m *merger) isInput(c *column) bool {
	name := c.names[0]
	if c.ignoredBy != nil && !m.isKept(c) {
		m.warn("column %s is not an input, because it is ignored in %s; read the reason there, and "+
			"pass --keep %[1]q to use it", name, strings.Join(c.ignoredBy, ", "))
		return false
	}
	if lacking := m.lacking(c); lacking != "" && c.uses[0].Of == "" {
		m.warn("column %s is missing from %s, whose rows will have no value for it; if it has another "+
			"name there, add that name to its aliases in a draft, and merge again", name, lacking)
	}
	return true
}

// unifyKinds gives out and u a common kind, or reports a conflict and returns false. The argument
// first is the definition from which out started.
func (m *merger) unifyKinds(out *schemas.Column, u *use, first use) bool {
	if rule(out) == rule(&u.Column) {
		return true
	}
	const differs = "column %s is %s in %s, but %s in %s"
	args := []any{out.Name, rule(&first.Column), first.draft, rule(&u.Column), u.draft}
	switch label := out.Name == m.out.Label; {
	case broaden(out, u.Column, label), broaden(&u.Column, *out, label):
	case label:
		m.conflict("the label "+differs+"; draft it again, for example with --positive for a label "+
			"with two values", args...)
		return false
	default:
		m.conflict(differs, args...)
		return false
	}
	if args[1] != args[3] {
		m.warn(differs+"; it is read as %s", append(args, rule(out))...)
	}
	return true
}

// rule extends describe with the settings on which drafts must agree.
func rule(c *schemas.Column) string {
	switch {
	case c.Event:
		return "the kind of event"
	case c.Search:
		return "a search term"
	case c.By != "":
		return "a history per " + c.By
	case c.Filled:
		return "true if filled"
	case c.OneOf != nil:
		return "true for listed values"
	case c.Encoder != "":
		return "a text for the encoder " + c.Encoder
	case c.KeepsText():
		return "a stored text"
	}
	return describe(c)
}

// generalise converts a category column to the kind of another column that can hold its values. A
// small file often shows a few categories where a larger one shows numbers, ids or texts. It also
// converts a column of fractions to one that reads percentages.
func generalise(c *schemas.Column, to schemas.Column) bool {
	switch {
	case to.Percent && c.Kind == schemas.Numeric && c.Duration == "" && c.Max <= schemas.MaxFraction:
		to.Min, to.Max = c.Min, c.Max
	case c.Kind != schemas.Category || c.Part != "":
		return false
	case to.Kind == schemas.Numeric && to.Duration == "":
		for _, value := range c.Categories {
			if schemas.IsFiller(value) {
				continue
			}
			x, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return false
			}
			to.Min, to.Max = min(to.Min, x), max(to.Max, x)
		}
	case to.Hashed, to.Kind == schemas.Text && !to.KeepsText():
	default:
		return false
	}
	redefine(c, to)
	return true
}

// combineStatuses merges a label's false and pending values, after its true ones.
func (m *merger) combineStatuses(out *schemas.Column, u use) {
	all := schemas.Column{Pending: slices.Concat(out.Pending, u.Pending)}
	if out.NoneOf != nil && u.NoneOf != nil {
		all.NoneOf = slices.Concat(out.NoneOf, u.NoneOf)
	}
	out.NoneOf, out.Pending = nil, nil
	schemas.AddStatuses(out, &all)
}

// combineCounted merges the statuses that a cancelled column counts, after those that it skips.
func (m *merger) combineCounted(out *schemas.Column, u use) {
	out.NoneOf = appendNew(out.NoneOf, u.NoneOf)
	for _, status := range out.NoneOf {
		if schemas.IsOneOf(out, status) {
			m.conflict("column %s: some drafts count the lines with the status %s, and others skip them; "+
				"keep it in either noneOf or oneOf in all drafts", out.Name, schemas.Quoted(status))
		}
	}
}

// checkGuests reports a conflict if one draft lists ids for guests that another does not, because
// they may be the other party's customers.
func (m *merger) checkGuests(one, other use) {
	if ids := schemas.GuestsBeyond(one.Guests, other.Guests); len(ids) > 0 {
		m.conflict("column %s: %s lists %s under guests, but %s does not; list the same ids in all "+
			"drafts if no party has such a customer, or else leave them empty in the guests' rows",
			one.Name, one.draft, schemas.QuotedList(ids), other.draft)
	}
}

// combine adds a definition of the same kind to out.
func (m *merger) combine(out *schemas.Column, u use) {
	out.LongTail = out.LongTail || u.LongTail
	widen(m.out, out, &u.Column)
	out.OneOf = appendNew(out.OneOf, u.OneOf)
	if out.Cancelled {
		m.combineCounted(out, u)
	} else {
		m.combineStatuses(out, u)
	}
	if u.Zone != out.Zone {
		if out.Zone == "" || out.Zone == "UTC" { // the default of a draft
			out.Zone = cmp.Or(u.Zone, out.Zone)
		}
		m.warn("the drafts differ in their time zones, and the schema uses %s; a party in another zone "+
			"must join with --zone", out.Zone)
	}
	out.Max, out.Length = max(out.Max, u.Max), max(out.Length, u.Length)
	out.Remarks = out.Remarks || u.Remarks
	out.Counter = out.Counter || u.Counter
	schemas.AddTimesOfDay(out, u.TimeOfDay)
	out.Count = out.Count || u.Count
	out.Open, out.Inherit = out.Open || u.Open, out.Inherit || u.Inherit
	out.Required, out.Shareable = out.Required && u.Required, out.Shareable && u.Shareable
}
