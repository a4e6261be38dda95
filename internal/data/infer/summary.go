package infer

import "cmp"

// Summary describes a column of the files for their owner. It quotes cells, so it must not be stored
// or sent.
type Summary struct {
	Name     string
	Examples []string
	Counts   map[string]int // the rows with each value; nil if there are too many values
	Pending  map[string]int // the rows with each value of --pending, which Counts omits
	Empty    int            // rows without a value
	Failures int            // how many of these have an error cell other than #N/A
	// Score is the fraction of the label's variation that the column explains alone, or NaN.
	Score                   float64
	Dates, Unique, Personal bool
	NamedAsKey              bool // the name suggests an id, and not a row number
}

// summaries describes the columns, or returns nil if the files could not be read.
func (c *collection) summaries() (all []Summary) {
	const examples = 3
	if !c.files[len(c.files)-1].hasKinds {
		return nil
	}
	for _, column := range c.columns {
		p := cmp.Or(column.all, cmp.Or(column.in...))
		s := Summary{Name: column.name, Examples: cmp.Or(column.in...).distinct(examples),
			Score: p.score, Dates: p.isDates(), Personal: p.personal != "",
			NamedAsKey: (p.header.ID || p.header.Reference) && !rowNumbers.MatchString(p.name),
			Pending:    map[string]int{},
			Unique:     column.every(func(p *profile) bool { return p.unique })}
		if column.every(func(p *profile) bool { return p.words != nil }) {
			s.Counts = map[string]int{}
		}
		for _, e := range c.files {
			s.Empty += e.rows
		}
		for _, p := range column.in {
			if p != nil {
				s.Failures += p.errorCells.Failures()
			}
		}
		c.each(column, func(_ *nodeFile, p *profile) {
			s.Empty -= p.values
			for word, n := range p.pendingRows {
				s.Pending[word] += n
				s.Empty -= n
			}
			for word, n := range p.words {
				if s.Counts != nil {
					s.Counts[word] += n
				}
			}
		})
		if c.holdsTerms(p) {
			s.Examples, s.Counts = nil, nil
		}
		all = append(all, s)
	}
	return all
}
