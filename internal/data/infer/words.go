package infer

import (
	"strings"

	"choir.example/internal/data/schemas"
)

// wordCounter counts the distinct values of a column while it is read. A repeated value costs one
// lookup and no allocation.
type wordCounter struct {
	index map[string]int // the position of each value in `rows`
	rows  []int
}

// reserve makes room for the values of some profiles, which may be nil.
func (c *wordCounter) reserve(profiles []*profile) {
	words := 0
	for _, p := range profiles {
		if p != nil {
			words += len(p.words)
		}
	}
	c.index = make(map[string]int, min(words, schemas.MaxNames))
}

func (c *wordCounter) counts() map[string]int {
	counts := make(map[string]int, len(c.rows))
	for word, at := range c.index {
		counts[word] = c.rows[at]
	}
	return counts
}

// countWord counts an occurrence of a value, and reports whether it is known to be a repeat. It
// discards all counts when a size limit is exceeded.
func (p *profile) countWord(text string) (repeated bool) {
	if p.manyItems != nil {
		p.manyItems.add(text)
	}
	c := p.counter
	if c == nil {
		return false
	}
	if at, seen := c.index[text]; seen {
		c.rows[at]++
		p.unique = false
		return true
	}
	p.bytesLeft -= len(text) + wordOverhead
	tooLong := p.longValues > fewIDs+p.values/valuesPerNonNumber
	switch {
	case p.bytesLeft < 0 || tooLong || len(c.rows) == schemas.MaxNames:
		if !tooLong && (p.header.Item || p.isLabel) {
			p.manyItems = newItemCounts(c.counts())
			p.manyItems.add(text)
		}
		p.counter = nil
	case p.mayBeMeasurement && len(c.rows) > schemas.MaxCategories && !p.whole && !p.unique &&
		p.fits(schemas.Numeric):
		p.counter = nil
		p.isMeasurement = true
	default:
		c.index[strings.Clone(text)] = len(c.rows) // a key must not keep its row in memory
		c.rows = append(c.rows, 1)
	}
	return false
}

// finish completes a profile after its last row.
func (p *profile) finish(sampledRows int) {
	p.resize(sampledRows)
	p.words = nil
	if p.counter != nil {
		p.words = p.counter.counts()
		p.counter = nil
	}
}

// allowsMeasurement reports whether the draft needs no counts of a column's values if they are many
// fractions, because the column can then only be a numeric input.
func (d *drafter) allowsMeasurement(p *profile) bool {
	h := p.header
	return d.large && d.options.Label != "" && !d.counted[p.name] && !d.isChosen(p) &&
		!h.ID && !h.Item && !h.Reference && !h.Person
}

// recountContradicted adds to d.counted the measurements in which later rows have text. It reports
// whether there are any, so that the file must be read again.
func (d *drafter) recountContradicted() (found bool) {
	for _, p := range d.columns {
		if p.isMeasurement && !p.fits(schemas.Numeric) {
			d.counted[p.name] = true
			found = true
		}
	}
	return found
}
