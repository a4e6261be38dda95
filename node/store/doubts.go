package store

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
	"choir.example/model/data"
)

// A file is compared with a sample of the table's newest rows, which is read for the purpose. So
// the table keeps no summary that could outlive a row, and one of an earlier release needs none.
const (
	pastImports = 32     // about a month of nights
	pastRows    = 12_000 // enough to know what one row in a thousand looks like
	leastRows   = 1000   // older imports count too, until they have so many
	recentRows  = 8      // single rows are judged together with so many before them

	// doubtLife is how long a table shows a doubt: until a weekly look has seen it.
	doubtLife = 7 * 24 * time.Hour
)

// reviewed is what a record keeps of the review of its file. It holds no value of a row.
type reviewed struct {
	Notes   validate.Notes `json:"notes,omitempty"`
	Doubts  []string       `json:"doubts,omitempty"`  // those with which its rows were stored
	Doubted int64          `json:"doubted,omitempty"` // when, in seconds since 1970

	Pending map[string]validate.Pending `json:"pending,omitempty"` // what would end Doubts, by column
	// one for each of Doubts; versions before protocol 5 store none
	Codes []reasons.Warning `json:"doubt_codes,omitempty"`
}

// splitWarnings returns the record's warnings that do not match, with their codes, and the codes
// of those that do. numbers has the table's numeric columns.
func (r *reviewed) splitWarnings(
	numbers map[string]int, matches func(reasons.Warning) bool,
) (texts []string, codes, matched []reasons.Warning) {
	for i, text := range r.Doubts {
		var w reasons.Warning
		if len(r.Codes) == len(r.Doubts) {
			w = r.Codes[i]
		} else {
			w = reasons.DecodeWarning(text, maps.Keys(numbers))
		}
		if matches(w) {
			matched = append(matched, w)
		} else {
			texts, codes = append(texts, text), append(codes, w)
		}
	}
	return texts, codes, matched
}

// shows reports whether the doubts are recent enough to be shown.
func (r *reviewed) shows(now time.Time) bool { return now.Sub(time.Unix(r.Doubted, 0)) < doubtLife }

// reviewFile returns the review for a file.
func (s *Store) reviewFile() *validate.Review {
	sn := s.Snapshot()
	defer sn.Close()
	past, _ := sn.past()
	review := &validate.Review{Past: past, Keyed: keyColumns(sn.Schema()) != nil}
	review.Newest, review.Daily = sn.newestTime()
	return review
}

// past returns what the newest imports show of each column, and the number of rows that it read.
func (sn *Snapshot) past() (all map[string]*validate.History, read int) {
	schema, all := sn.Schema(), map[string]*validate.History{}
	if schema == nil {
		return all, 0
	}
	for k := range schema.Columns {
		c := &schema.Columns[k]
		all[c.Name] = &validate.History{}
		if schema.Grow && c.Kind == schemas.Numeric {
			all[c.Name].Bound = max(math.Abs(c.Min), math.Abs(c.Max))
		}
	}
	var rows Batch
	sample, numbers := sn.state.sample(), numberColumns(schema, sn.state.shape)
	for _, r := range slices.Backward(sn.state.imports) {
		if len(sample[r.ID]) == 0 && len(r.Notes) == 0 && read >= leastRows {
			continue
		}
		for name, past := range all {
			past.StartImport(r.Notes[name])
		}
		for _, b := range sample[r.ID] {
			if len(numbers) == 0 || sn.read(b, &rows) != nil { // damage must not stop an import
				continue
			}
			rows.deleteFunc(func(i int) bool { return rows.Meta[i].Hidden != 0 })
			for name, at := range numbers {
				for past, i := all[name], 0; i < rows.Len(); i++ {
					past.Number(rows.Row(i)[at], rows.Meta[i].Arrived)
				}
			}
			read += rows.Len()
		}
	}
	return all, read
}

// numberColumns returns the places of a schema's numbers in a row, by name.
func numberColumns(schema *schemas.Schema, sh *shape) map[string]int {
	all := map[string]int{}
	for k := range schema.Columns {
		if c := &schema.Columns[k]; c.Kind == schemas.Numeric && c.Of == "" {
			all[c.Name] = sh.columns[c.Name][0]
		}
	}
	return all
}

// sample chooses blocks by import: of the newest imports, and spread over all their rows, because a
// file may be sorted. Of an import that never ends, only the newest rows count. The owner's last
// confirmed file is always among them.
func (st *state) sample() map[string][]*block {
	of := map[string][]*block{}
	for _, b := range st.blocks {
		if b.visible() > 0 {
			of[b.owner] = append(of[b.owner], b)
		}
	}
	var newest []*record
	rows, blocks := 0, 0
	for i, r := range slices.Backward(st.imports) {
		if !r.Open && len(st.imports)-i > pastImports && rows >= leastRows {
			continue
		}
		if r.Open || r.Feedback {
			of[r.ID] = of[r.ID][max(0, len(of[r.ID])-pastRows/1024):]
		}
		for _, b := range of[r.ID] {
			rows, blocks = rows+b.visible(), blocks+1
		}
		newest = append(newest, r)
	}
	// wide rows have smaller blocks, and cost as much
	every := max(1, rows/pastRows, blocks/(2*pastImports))
	sample, n := map[string][]*block{}, 0
	for _, r := range newest {
		for i, b := range of[r.ID] {
			if n%every == 0 || i == len(of[r.ID])-1 && r.confirmed() {
				sample[r.ID] = append(sample[r.ID], b)
			}
			n++
		}
	}
	return sample
}

func (r *reviewed) confirmed() bool {
	for _, note := range r.Notes {
		if note.Confirmed || note.Since > 0 {
			return true
		}
	}
	return false
}

// withoutTotals returns the bad rows of a file but its totals: a day without rows has one too.
func (src *Source) withoutTotals(skipped data.Skipped) data.Skipped {
	if review := src.CSV.Review; review != nil && review.Totals == skipped.Rows {
		skipped.Rows, skipped.First = 0, nil
	}
	return skipped
}

// keepReview writes the results of a file's review into its record. That is nil if the file has
// only replaced rows; the newest import then stands for it.
func (c *change) keepReview(r *record, src *Source) {
	review := src.CSV.Review
	if review == nil || len(review.Notes)+len(review.Warned) == 0 {
		return
	}
	c.settle(review)
	c.s.stream.outdate()
	notes := maps.Clone(review.Notes)
	if all := c.allImports(); r == nil && len(all) > 0 {
		maps.DeleteFunc(notes, func(_ string, note validate.Note) bool { return note.Absent })
		r = c.ownImport(all[len(all)-1].ID)
	}
	if r == nil {
		return
	}
	r.Notes = merged(r.Notes, notes)
	r.keepDoubts(src, c.s.now())
}

func merged(old, later validate.Notes) validate.Notes {
	all := validate.Notes{}
	maps.Copy(all, old)
	maps.Copy(all, later)
	return all
}

// settle confirms the stored jumps that are like those which a review has confirmed.
func (c *change) settle(review *validate.Review) {
	for _, r := range c.allImports() {
		if len(r.Doubts) == 0 {
			continue
		}
		left, codes, settled := r.splitWarnings(numberColumns(c.schema, c.shape), review.Confirms)
		notes := validate.Notes{}
		for _, w := range settled {
			note := r.Notes[w.Column]
			note.Confirmed = note.Jumped
			if r.Open {
				note.Since = r.Doubted
			}
			notes[w.Column] = note
		}
		if len(notes) > 0 {
			r = c.ownImport(r.ID)
			r.Doubts, r.Codes = left, codes
			r.Notes, r.Pending = merged(r.Notes, notes), maps.Clone(r.Pending)
			for column := range notes {
				delete(r.Pending, column)
			}
		}
	}
}

// keepDoubts replaces the doubts of a record, if a review has any.
func (r *reviewed) keepDoubts(src *Source, now time.Time) {
	const most = 3 // a record is written again with each single row
	var kept []string
	var codes []reasons.Warning
	pending := map[string]validate.Pending{}
	for _, d := range src.CSV.Review.Warned {
		if d.Kind == validate.Notation || len(kept) == most { // those quote values
			continue
		}
		d.Hint = ""
		kept, codes = append(kept, d.Text(src.Name)), append(codes, d.ID())
		if p, old := d.Pending, r.Pending[d.Column]; p.Rows > 0 {
			if r.shows(now) && old.Small == p.Small { // earlier batches are still wrong
				p.Rows, p.Mended = p.Rows+old.Rows, old.Mended
			}
			pending[d.Column] = p
		}
	}
	if kept != nil {
		r.Doubts, r.Codes, r.Doubted, r.Pending = kept, codes, now.Unix(), pending
	}
}

// confirm ends the doubts about an import whose file has come again, and is said to be right.
func (s *Store) confirm(ctx context.Context, id string) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	r := c.ownImport(id)
	if r == nil || r.Doubts == nil {
		return nil
	}
	r.reviewed = reviewed{Notes: maps.Clone(r.Notes)}
	for name, note := range r.Notes {
		note.Confirmed = note.Jumped
		r.Notes[name] = note
	}
	return c.commit()
}

// doubts returns the doubts with which rows were stored lately.
func (s *Store) doubts() (all []string) {
	for _, r := range s.state.Load().imports {
		at := time.Unix(r.Doubted, 0).UTC()
		if !r.shows(s.now()) || r.Rows == 0 {
			continue
		}
		for _, text := range r.Doubts {
			all = append(all, "import "+r.public().ID+" of "+at.Format(time.DateOnly)+": "+text)
		}
	}
	return all
}

// stream is what the reviews of batches share, so that a single row reads no others. It is in
// memory only, and ends with any erasure.
type stream struct {
	mu      sync.Mutex
	past    map[string]*validate.History
	recent  map[string][]float64 // replaced, never changed
	imports int                  // number of them when past was read
	left    int                  // rows until it is read again
	stop    func() bool          // of waiting for an erasure
}

// reviewBatch returns the review for a batch.
func (s *Store) reviewBatch() *validate.Review {
	sn, m := s.Snapshot(), &s.stream
	defer sn.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.left <= 0 || m.imports != len(sn.state.imports) {
		var read int
		m.past, read = sn.past()
		m.imports, m.left = len(sn.state.imports), max(recentRows, read/2)
		if m.stop != nil {
			m.stop()
		}
		m.stop = sn.AfterErase(m.forget)
	}
	return &validate.Review{Past: m.past, Recent: m.recent}
}

// outdate makes the next batch read the past again.
func (m *stream) outdate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.left = 0
}

func (m *stream) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.past, m.recent, m.left = nil, nil, 0
}

// confirms reports whether a batch that has come again answers doubts. Lost rows come back first.
func (b *arrivals) confirms(c *change) bool {
	r := b.ownImport(c)
	return b.src.CSV.AsIs && r != nil && len(r.Doubts) > 0 && r.Lost == 0
}

// confirm ends the doubts about the batch's import, and lets later rows be like the batch.
func (b *arrivals) confirm(c *change) error {
	r, review := c.ownImport(b.ownImport(c).ID), b.src.CSV.Review
	r.reviewed = reviewed{Notes: r.Notes.With(review.Notes, cmp.Or(b.first, r.Doubted))}
	if err := c.commit(); err != nil {
		return err
	}
	c.s.stream.outdate()
	return nil
}

// keepReview writes the results of a batch's review into its import, and notes its last rows.
func (b *arrivals) keepReview(c *change) {
	review, m := b.src.CSV.Review, &c.s.stream
	m.mu.Lock()
	defer m.mu.Unlock()
	c.settle(review)
	if b.corrects { // the sample of the past has the wrong numbers
		m.left = 0
	}
	if r := b.ownImport(c); r != nil && len(b.After) > 0 {
		notes := r.Notes.With(review.Notes, b.arrived)
		changed := !maps.Equal(notes, r.Notes)
		if changed {
			m.left = 0
		}
		if changed || len(review.Warned) > 0 {
			r = c.ownImport(r.ID)
			r.Notes = notes
			r.keepDoubts(b.src, time.Unix(b.arrived, 0))
		}
	}
	recent := map[string][]float64{}
	for name, at := range numberColumns(c.schema, c.shape) {
		values := slices.Clone(m.recent[name])
		for _, row := range b.After[max(0, len(b.After)-recentRows):] {
			if math.Abs(row[at]) > 0 {
				values = append(values, row[at])
			}
		}
		recent[name] = values[max(0, len(values)-recentRows):]
	}
	m.recent, m.left = recent, m.left-len(b.After)
}
