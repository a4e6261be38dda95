package examples

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Unseen divides a table into the rows that a release may have read, and test rows that it has not.
type Unseen struct {
	// Held selects the test split. Otherwise the test rows are those that arrived after Release.
	Held    bool
	Release Mark
	Private bool // a private job may have read rows that were still waiting for their outcome
}

// isTest reports whether row i of the block in r.batch is a test row.
func (u Unseen) isTest(r *Reader, block, i int) bool {
	m := &r.batch.Meta[i]
	if u.Held {
		return m.Part == store.Held
	}
	if u.Private && m.Matured != 0 && m.FirstSeen <= u.Release.Arrived {
		return false
	}
	at := r.stampOf(block, &r.batch, i)
	return Mark{at.arrived, at.position}.Compare(u.Release) > 0
}

// Seen passes a split's rows in the training window to the callback, without test rows. It takes
// the newest maxRows, and reports whether a round would use more.
func (r *Reader) Seen(
	u Unseen, part store.Part, maxRows int, do func([]schemas.Row, [][]int32) error,
) (truncated bool, _ error) {
	from, err := r.startOf(r.train)
	if err != nil {
		return false, err
	}
	f := filter{part: part, from: from, until: noDeadline}
	if !u.Held {
		f.until = u.Release.Arrived
	}
	s, err := r.newest(f, min(maxRows, r.rowLimit(part)))
	if err != nil || s.n == 0 {
		return false, err
	}
	straddling := s.skip
	s.skip = func(block, i int) bool {
		return u.isTest(r, block, i) || straddling != nil && straddling(block, i)
	}
	return s.from != from && maxRows < r.rowLimit(part), s.each(part != store.Train, do)
}

// Test passes the newest maxRows test rows to the callback, except for groups that also have other
// rows. Texts are not replaced by vectors, because the table caches none for its test split.
// Rows whose label the schema does not list are only counted.
func (r *Reader) Test(
	u Unseen, maxRows int, do func([]schemas.Row, [][]int32) error,
) (unlisted int64, _ error) {
	from, err := r.startOf(r.train)
	if err != nil {
		return 0, err
	}
	f := filter{part: store.Held, from: from, until: noDeadline}
	if !u.Held {
		f.part, f.first, f.firstPosition = trainAndValidation, u.Release.Arrived, u.Release.Place+1
	}
	s, err := r.newest(f, maxRows)
	if err != nil || s.n == 0 {
		return 0, err
	}
	straddles, err := s.straddlingTest(u)
	if err != nil {
		return 0, err
	}
	s.skip = func(block, i int) bool { return !u.isTest(r, block, i) || straddles(r.batch.Row(i)) }
	s.asTexts = true
	return int64(s.unlisted), s.each(true, do)
}

// straddlingTest returns a function that reports whether the group of one of the selected rows, as
// stored, has rows that are not test rows.
func (s *rows) straddlingTest(u Unseen) (func(schemas.Row) bool, error) {
	keys := schemas.GroupKeys(s.snapshot.Schema())
	if keys == nil {
		return func(schemas.Row) bool { return false }, nil
	}
	seen := map[[16]byte]bool{} // has only the selected groups, which bounds its size
	err := Stored{s}.Each(s.Err, func(schemas.Row) {
		if group, ok := keys.Of(s.batch.Row(s.index)); ok && u.isTest(s.Reader, s.block, s.index) {
			seen[group] = false
		}
	})
	for block := 0; err == nil && block < len(s.counts); block++ {
		err = s.snapshot.ReadWithWaiting(block, &s.batch)
		for i := 0; err == nil && i < s.batch.Len(); i++ {
			group, ok := keys.Of(s.batch.Row(i))
			if _, selected := seen[group]; ok && selected && !u.isTest(s.Reader, block, i) {
				seen[group] = true
			}
		}
	}
	return func(row schemas.Row) bool {
		group, ok := keys.Of(row)
		return ok && seen[group]
	}, err
}
