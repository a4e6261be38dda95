package records

import (
	"math"

	"choir.example/internal/data/schemas"
)

// Line is a row of a record.
type Line struct {
	Row     schemas.Row
	Aliases Aliases
	// Posted is true if the row came from a request and no file has repeated it. Its time may then
	// be off by Slack.
	Posted bool
	// Vague is true if the time says little more than the day, so that it matches any other.
	Vague bool
}

// sameTime reports whether two lines have the same time, or one has none.
func (l *Layout) sameTime(a, b *Line) bool {
	x, hasX := l.Time(a.Row)
	y, hasY := l.Time(b.Row)
	if a.Vague || b.Vague {
		return true
	}
	if a.Posted || b.Posted {
		return !hasX || !hasY || math.Abs(x-y) <= Slack
	}
	return !hasX || !hasY || x == y
}

// SameSale reports whether two lines describe the same sale or event. An empty cell matches any
// value, and the outcomes may differ.
func (l *Layout) SameSale(a, b *Line) bool {
	if !l.sameTime(a, b) || !l.equalIn(item, a, b) {
		return false
	}
	for i := range l.columns {
		if c := &l.columns[i]; c.role == input && c.differ(a.Row, b.Row) {
			return false
		}
	}
	if l.events {
		return l.sameVisitor(a, b)
	}
	return !l.otherCustomer(a, b)
}

// sameVisitor reports whether two events have the same session or, if one has none, the same
// customer.
func (l *Layout) sameVisitor(a, b *Line) bool {
	if l.sessionAt >= 0 && a.Row[l.sessionAt] == b.Row[l.sessionAt] {
		return true
	}
	return l.HasCustomer(a.Row) && l.HasCustomer(b.Row) && !l.otherCustomer(a, b)
}

func (l *Layout) equalIn(r role, a, b *Line) bool {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == r && !c.equal(a.Row, b.Row) {
			return false
		}
	}
	return true
}

// Agreement counts the inputs and items that both lines have, and those among them that are equal.
func (l *Layout) Agreement(a, b *Line) (equal, compared int) {
	for i := range l.columns {
		c := &l.columns[i]
		if c.role != input && c.role != item || c.isEmpty(a.Row) || c.isEmpty(b.Row) {
			continue
		}
		compared++
		if c.equal(a.Row, b.Row) {
			equal++
		}
	}
	return equal, compared
}

// Signs holds the signs that a row is another sale than the stored line with its number.
type Signs struct {
	Time, Customer, MostInputs bool
}

// Contradict reports whether the row contradicts the line. Another time alone is a correction.
func (s Signs) Contradict() bool { return s.Customer || s.MostInputs }

// Several reports whether there are two signs or more, which no correction explains.
func (s Signs) Several() bool { return s.Customer && s.MostInputs || s.Time && s.Contradict() }

// Differences compares a stored line with the incoming line that would replace it.
func (l *Layout) Differences(stored, incoming *Line) Signs {
	signs := Signs{Time: !stored.Posted && !l.sameTime(stored, incoming),
		Customer: l.otherCustomer(stored, incoming)}
	// A line with the same item is the same line, whatever became of its quantity and price.
	if !l.hasItem || !l.equalIn(item, stored, incoming) {
		equal, compared := l.Agreement(stored, incoming)
		signs.MostInputs = 2*equal < compared
	}
	return signs
}

// Undoes reports whether a new version of a row changes or empties a time, an input or an outcome.
func (l *Layout) Undoes(before, after schemas.Row) bool {
	if !l.sameTime(&Line{Row: before}, &Line{Row: after}) {
		return true
	}
	for i := range l.columns {
		c := &l.columns[i]
		compared := c.role == input || c.role == item || c.role == outcome
		if compared && !c.equal(before, after) && !c.isEmpty(before) {
			return true
		}
	}
	return false
}

// Corrects reports whether two versions of a row differ in a time, an input or an outcome, and not
// only in their ids.
func (l *Layout) Corrects(before, after schemas.Row) bool {
	_, wasDated := l.Time(before)
	_, dated := l.Time(after)
	return dated != wasDated || l.Undoes(before, after) || l.Undoes(after, before)
}

// OtherOutcome reports whether both rows have an outcome, and not the same one.
func (l *Layout) OtherOutcome(a, b schemas.Row) bool {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == outcome && c.differ(a, b) {
			return true
		}
	}
	return false
}

// Update turns an incoming line into the new version of a stored line. The stored ids, time,
// customer and outcome stay where the incoming line has none. A replaced customer becomes an alias.
func (l *Layout) Update(incoming *Line, stored Line) {
	if l.otherCustomer(incoming, &stored) {
		stored.Aliases = stored.Aliases.With(reassigned)
	}
	incoming.Aliases = stored.Aliases.Join(incoming.Aliases)
	for i := range l.columns {
		c := &l.columns[i]
		switch {
		case c.role == input, c.role == item, c.role == detail, c.role == history:
		case c.isEmpty(incoming.Row):
			c.copy(incoming.Row, stored.Row)
		case c.role == customer && c.differ(incoming.Row, stored.Row):
			incoming.Aliases = incoming.Aliases.With(CustomerValue(c.Column, stored.Row[c.from]))
		}
	}
}

// Complete is like Update, but the incoming line only supplies what the stored line lacks, and the
// time of a posted line.
func (l *Layout) Complete(incoming *Line, stored Line) {
	if !l.otherCustomer(incoming, &stored) {
		stored.Aliases = stored.Aliases.Join(incoming.Aliases)
	}
	incoming.Aliases = stored.Aliases
	_, dated := l.Time(incoming.Row)
	takesTime := dated && stored.Posted && !incoming.Posted && l.sameTime(incoming, &stored)
	for i := range l.columns {
		c := &l.columns[i]
		switch {
		case c.role != history && c.isEmpty(stored.Row):
		case c.isReduced(stored.Row) && c.equal(stored.Row, incoming.Row):
		case takesTime && (c.Kind == schemas.Time || c.Part != ""):
		default:
			c.copy(incoming.Row, stored.Row)
		}
	}
}

// SaleHash returns a hash of a row's time, item and inputs. It does not change when the schema's
// lists grow, or when the schema gains a column that the row lacks.
func (l *Layout) SaleHash(row schemas.Row) uint64 { return l.SaleHashes(row)[0] }

// SaleHashes returns SaleHash, and then hashes that know the time only to within Slack: for the
// row's own interval, the one before and the one after. The second hash of a posted row is
// therefore among the last three of its export.
func (l *Layout) SaleHashes(row schemas.Row) [4]uint64 {
	var sum uint64 // of the columns, whose order must not matter
	for i := range l.columns {
		c := &l.columns[i]
		if c.role != input && c.role != item || c.isEmpty(row) {
			continue
		}
		hash := hashText(0, c.Name)
		if word, listed := schemas.WordOf(c.Column, row[c.from]); listed {
			sum += hashText(hash, word)
		} else {
			sum += c.hash(hash, row)
		}
	}
	at, _ := l.Time(row)
	interval := uint64(int64(math.Floor(at / Slack)))
	near := mix(^sum)
	return [4]uint64{mix(mix(sum) ^ math.Float64bits(at+0)), mix(near ^ interval),
		mix(near ^ (interval - 1)), mix(near ^ (interval + 1))}
}

func hashText(hash uint64, text string) uint64 {
	for i := range len(text) {
		hash = mix(hash ^ uint64(text[i]))
	}
	return mix(hash)
}

// TakeTime gives a row the time of another. The schema must have a time.
func (l *Layout) TakeTime(into, from schemas.Row) { into[l.timeAt] = from[l.timeAt] }

// HasItem reports whether the schema has an item column.
func (l *Layout) HasItem() bool { return l.hasItem }

// ItemHash returns a hash of a row's item. ok is false if the schema has no item.
func (l *Layout) ItemHash(row schemas.Row) (hash uint64, ok bool) {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == item {
			hash = c.hash(hash, row)
		}
	}
	return hash, l.hasItem
}

// hash folds a row's value in the column into a hash.
func (c *column) hash(hash uint64, row schemas.Row) uint64 {
	for _, x := range c.of(row) {
		if math.IsNaN(x) {
			x = math.NaN()
		}
		hash = mix(hash ^ math.Float64bits(x+0))
	}
	return hash
}
