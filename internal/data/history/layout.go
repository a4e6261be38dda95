package history

import (
	"math"

	"choir.example/internal/data/schemas"
)

// layout locates the columns that a job's history reads in the rows of some schema. The offset of an
// absent column is -1.
type layout struct {
	schema              *schemas.Schema
	time, label, number int
	entities            [][]int
}

func layoutOf(job, s *schemas.Schema) layout {
	place := func(name string) int {
		from, to := s.Place(name)
		if from == to {
			return -1
		}
		return from
	}
	l := layout{schema: s, label: place(job.Label), number: place(job.History.Number)}
	for i := range job.Columns {
		if c := &job.Columns[i]; c.Kind == schemas.Time {
			l.time = place(c.Name)
		}
	}
	for _, entity := range job.History.By {
		var places []int
		for _, name := range schemas.EntityColumns(job, entity) {
			places = append(places, place(name))
		}
		l.entities = append(l.entities, places)
	}
	return l
}

func valueAt(row schemas.Row, place int) float64 {
	if place < 0 {
		return math.NaN()
	}
	return row[place]
}

// seconds returns a row's Unix time. A time outside the years 1970 to 2105 counts as missing.
func (l *layout) seconds(row schemas.Row) (_ int64, ok bool) {
	at := schemas.StoredTime(valueAt(row, l.time)).Unix()
	return at, at >= 0 && at < math.MaxUint32
}

// id combines the hashes that identify the row's entity number k into 52 bits. The node has id 0.
func (l *layout) id(row schemas.Row, k int) (_ float64, ok bool) {
	var id uint64
	for _, place := range l.entities[k] {
		hash := valueAt(row, place)
		if math.IsNaN(hash) {
			return 0, false
		}
		id = (id*0x9e3779b97f4a7c15 + uint64(hash)) & (1<<52 - 1)
	}
	return float64(id), true
}
