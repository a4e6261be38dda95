package schemas

import "math"

// Direction finds out whether a log lists its rows oldest or newest first. That decides the order
// of rows with equal times. V identifies a visitor. The zero value is ready to use.
type Direction[V comparable] struct {
	// within compares each row with its visitor's previous row, and across with the file's.
	within, across steps
	previous       float64
	started        bool
	recent         map[V]float64 // the last time of recent visitors
}

// steps counts how often the time rises and falls.
type steps struct{ rises, falls int }

func (s *steps) add(from, to float64) {
	if to > from {
		s.rises++
	} else if to < from {
		s.falls++
	}
}

// isClear is false for a shuffled file, in which times fall about as often as they rise.
func (s steps) isClear() bool { return max(s.rises, s.falls) > 2*min(s.rises, s.falls) }

// Add records the next row. A zero visitor is unknown, and so is a NaN time.
func (d *Direction[V]) Add(visitor V, time float64) {
	const maxRecent = 4096
	if d.started {
		d.across.add(d.previous, time)
	}
	d.previous, d.started = time, true
	var unknown V
	if visitor == unknown {
		return
	}
	if last, seen := d.recent[visitor]; seen {
		d.within.add(last, time)
	} else if d.recent == nil || len(d.recent) == maxRecent {
		d.recent = map[V]float64{}
	}
	d.recent[visitor] = time
}

// evidence prefers the steps within visits, because an export may list the newest visit first and
// its events oldest first. A single such step may be a late event.
func (d *Direction[V]) evidence() steps {
	if d.within.isClear() && d.within.rises+d.within.falls > 1 {
		return d.within
	}
	return d.across
}

// Known reports whether the times show a direction.
func (d *Direction[V]) Known() bool { return d.evidence().isClear() }

// Backwards reports whether the rows are newest first.
func (d *Direction[V]) Backwards() bool {
	s := d.evidence()
	return s.isClear() && s.falls > s.rises
}

// Falls returns how often a row's time is earlier than that of the row before.
func (d *Direction[V]) Falls() int { return d.across.falls }

// RowDirection is the Direction of a file's rows.
type RowDirection struct {
	Direction[float64]
	time, visitor int // offsets in a row; -1 if the order of the rows does not matter
}

// NewRowDirection returns a RowDirection, which is never backwards unless s has a time column and a
// history.
func NewRowDirection(s *Schema) *RowDirection {
	history := s.columnThat((*Column).gathered)
	when := TimeColumn(s)
	if history == nil || when == nil {
		return &RowDirection{time: -1, visitor: -1}
	}
	d := &RowDirection{}
	d.time, _ = s.Place(when.Name)
	d.visitor, _ = s.Place(history.By)
	return d
}

// AddRow records the next row.
func (d *RowDirection) AddRow(row Row) {
	switch {
	case d.time < 0:
	case math.IsNaN(row[d.visitor]):
		d.Add(0, row[d.time])
	default:
		d.Add(row[d.visitor], row[d.time])
	}
}
