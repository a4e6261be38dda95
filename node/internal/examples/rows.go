package examples

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/model/data"
	"choir.example/node/store"
)

// rows are some rows of a snapshot, in terms of a job's schema.
type rows struct {
	*Reader
	part   store.Part // empty: those of a private job
	counts []int32    // by block
	n      int        // their sum
	// the newest rows begin in this block, after so many of the part
	first, skip int
	days        *days // nil unless a private job has a window
}

// rowsOf returns the rows of a part: all, or the newest if there are more than most.
func (r *Reader) rowsOf(part store.Part, most int) (*rows, error) {
	s := &rows{Reader: r, part: part, counts: make([]int32, r.snapshot.Blocks())}
	lossy := r.terms != nil && !r.terms.Keep()
	for i := range s.counts {
		switch {
		case lossy:
			if err := s.read(i, func(_ data.Row, mine bool) {
				if mine {
					s.counts[i]++
				}
			}); err != nil {
				return nil, err
			}
		case part != "":
			s.counts[i] = int32(r.snapshot.CountIn(i, part))
		case r.snapshot.TrainsPrivately(i):
			s.counts[i] = int32(r.snapshot.CountIn(i, store.Train) +
				r.snapshot.CountIn(i, store.Validation))
		}
		s.n += int(s.counts[i])
	}
	for i := 0; s.n > most; i++ {
		s.first, s.skip = i, min(int(s.counts[i]), s.n-most)
		s.counts[i], s.n = s.counts[i]-int32(s.skip), s.n-s.skip
	}
	return s, nil
}

// read calls each for the rows of a block that it needs: its own, and those from which histories
// are gathered. A row is valid during the call.
func (s *rows) read(block int, each func(row data.Row, mine bool)) error {
	if s.part == "" && !s.snapshot.TrainsPrivately(block) {
		return nil
	}
	if s.days != nil && s.days.counted && s.counts[block] == 0 {
		return nil
	}
	if err := s.snapshot.Read(block, &s.batch); err != nil {
		return &ReadError{err}
	}
	others, skip := s.gathers && s.part != "", 0
	if block == s.first {
		skip = s.skip
	}
	for i := range s.batch.Len() {
		part := s.batch.Meta[i].Part
		mine := (part == s.part || s.part == "" && part != store.Held) && block >= s.first
		if !mine && !others {
			continue
		}
		row := s.batch.Row(i)
		if s.days != nil && !s.days.hold(row, &s.batch.Meta[i]) {
			continue
		}
		if s.terms != nil {
			mine, row = s.terms.Into(s.converted, row) && mine, s.converted
		}
		if s.days != nil {
			s.days.split(row, &s.batch.Meta[i])
		}
		if mine && skip > 0 {
			mine, skip = false, skip-1
		}
		if mine || others {
			each(row, mine)
		}
	}
	return nil
}

// ReadError says that the store did not give its rows.
type ReadError struct{ error }

func (e *ReadError) Unwrap() error { return e.error }

// inOrder calls do with the rows in their order, without histories, at most so many at a time.
func (s *rows) inOrder(most int, do func([]data.Row) error) error {
	w, failed := newWindow(min(most, s.n), s.values), error(nil)
	flush := func() {
		if failed == nil && len(w.rows) > 0 {
			failed = do(w.rows)
		}
		w.reset()
	}
	for block, n := range s.counts {
		if n == 0 {
			continue
		}
		if err := s.read(block, func(row data.Row, mine bool) {
			if mine && w.add(row) {
				flush()
			}
		}); err != nil || failed != nil {
			return cmp.Or(err, failed)
		}
	}
	flush()
	return failed
}

// each calls do with all rows and their histories, a window at a time. If held is set, do also gets
// the items that each row's owner had already.
func (s *rows) each(held bool, do func(rows []data.Row, has [][]int32) error) error {
	if !s.gathers {
		return s.inOrder(s.fit(min(s.room/8, inOrderBytes)),
			func(rows []data.Row) error { return do(rows, nil) })
	}
	o, err := s.histories()
	if err != nil {
		return err
	}
	for o.begin(0); !o.done; {
		if err := o.fill(); err != nil {
			return err
		}
		var owned *data.Holdings
		if held {
			owned = data.NewHoldings(s.schema, o.w.rows)
		}
		rows := o.gathered()
		if err := do(rows, owned.Before(rows)); err != nil {
			return err
		}
	}
	return nil
}

// inOrderBytes is the size of a window if the order of rows does not matter.
const inOrderBytes = 2 * mib

// rowBytes is the size of a row in a window.
func (r *Reader) rowBytes() int64 { return 8*int64(r.values) + 24 }

// fit returns how many rows fit into so many bytes, but at least one.
func (r *Reader) fit(bytes int64) int { return int(min(max(bytes/r.rowBytes(), 1), 1<<30)) }

// window holds copies of rows, up to a fixed number.
type window struct {
	values []float64
	rows   []data.Row
}

func newWindow(rows, values int) *window {
	return &window{make([]float64, 0, rows*values), make([]data.Row, 0, rows)}
}

func (w *window) reset()     { w.values, w.rows = w.values[:0], w.rows[:0] }
func (w *window) full() bool { return len(w.rows) == cap(w.rows) }

// add copies a row, and reports whether the window is full now.
func (w *window) add(row data.Row) bool {
	at := len(w.values)
	w.values = append(w.values, row...)
	w.rows = append(w.rows, slices.Clip(w.values[at:]))
	return w.full()
}

// errMiscounted says that a pass found other rows than the snapshot counts.
func errMiscounted(n int) error {
	return &ReadError{fmt.Errorf("a pass over the table did not find its %d rows", n)}
}
