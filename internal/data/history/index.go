package history

import (
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Index holds one node's rows by entity. It is derived from rows, lives only in memory, and is not
// safe for concurrent use, not even by readers.
type Index struct {
	job      *schemas.Schema
	layout   layout // of the last row
	entities []*entities
	// rows and labels show when the node has had rows, and rows with a final label.
	rows, labels activity
	from         int64 // Shrink has dropped the rows before this time
	stale        staleRequests
}

// NewIndex returns an empty index for a schema with History.
func NewIndex(job *schemas.Schema) *Index {
	slot := max(timingOf(job).step/slotsPerStep, 1)
	x := &Index{job: job, rows: newActivity(slot), labels: newActivity(slot)}
	for range job.History.By {
		x.entities = append(x.entities, newEntities())
	}
	return x
}

// Add adds a row of the schema s, which may be the job's or its table's. A row whose label is not
// final still counts as an event.
func (x *Index) Add(s *schemas.Schema, row schemas.Row, final bool) {
	x.edit(s, row, final, 1, (*entities).Add)
}

// Remove undoes an Add with the same arguments.
func (x *Index) Remove(s *schemas.Schema, row schemas.Row, final bool) {
	x.edit(s, row, final, -1, (*entities).remove)
}

func (x *Index) edit(
	s *schemas.Schema, row schemas.Row, final bool, sign int, apply func(*entities, float64, event),
) {
	if x.layout.schema != s {
		x.layout = layoutOf(x.job, s)
	}
	at, ok := x.layout.seconds(row)
	if !ok || at < x.from {
		return
	}
	e := event{uint32(at), finite(valueAt(row, x.layout.number)), float32(math.NaN())}
	x.rows.add(at, sign)
	if label := valueAt(row, x.layout.label); final && !math.IsNaN(label) {
		e.label = finite(label)
		x.labels.add(at, sign)
	}
	for k, kind := range x.entities {
		if id, ok := x.layout.id(row, k); ok {
			apply(kind, id, e)
		}
	}
}

func finite(x float64) float32 { return float32(min(max(x, -math.MaxFloat32), math.MaxFloat32)) }

// Settle does the sorting that the next lookup would otherwise have to do.
func (x *Index) Settle() {
	for _, kind := range x.entities {
		kind.settle()
	}
}

// Bytes estimates the index's memory, including spare capacity.
func (x *Index) Bytes() (bytes int64) {
	const eventBytes, entityBytes = 15, 72
	for _, kind := range x.entities {
		bytes += eventBytes*int64(kind.Len()) + entityBytes*int64(len(kind.Events))
	}
	return bytes
}

// Shrink drops the oldest rows, an eighth at a time, until the index fits in the given number of
// bytes. From then on, Add skips rows that are as old as those.
func (x *Index) Shrink(bytes int64) {
	for x.Bytes() > bytes {
		x.Settle()
		x.from = x.rows.dropOldest()
		for _, kind := range x.entities {
			for id := range kind.Events {
				kind.Delete(id, 0, func(e event) bool { return int64(e.time) < x.from })
			}
		}
	}
}

// activity counts rows by short slots of time.
type activity struct {
	slot   int64 // in seconds
	counts map[int64]int
}

func newActivity(slot int64) activity { return activity{slot, map[int64]int{}} }

func (a activity) add(time int64, n int) { a.counts[time/a.slot] += n }

// has reports whether there is a row from about one time to about another.
func (a activity) has(from, to int64) bool {
	for slot := from/a.slot + 1; slot <= to/a.slot; slot++ {
		if a.counts[slot] > 0 {
			return true
		}
	}
	return false
}

// dropOldest forgets at least an eighth of the rows, and returns the time that follows them.
func (a activity) dropOldest() (end int64) {
	left := 0
	for _, n := range a.counts {
		left += n
	}
	keep := left * 7 / 8
	for _, slot := range slices.Sorted(maps.Keys(a.counts)) {
		if left > keep {
			left, end = left-a.counts[slot], (slot+1)*a.slot
			delete(a.counts, slot)
		}
	}
	return end
}
