// Package journal records which entries of a table changed last, so that a derived index can catch
// up without reading the whole table.
package journal

// kept is the number of changes that a reader can fall behind. Beyond that it rebuilds its index,
// and so many changes share the cost.
const kept = 1 << 14

// Journal lists the ids of changed entries. Its zero value is empty.
type Journal struct {
	ids     []int32
	dropped int64 // the number of changes before ids[0]
}

// Position is a reader's place in a Journal. Its zero value has read nothing.
type Position struct {
	journal *Journal
	read    int64
}

// Add records a change. It does nothing if j is nil.
func (j *Journal) Add(id int32) {
	if j == nil {
		return
	}
	if len(j.ids) == 2*kept {
		j.ids = append(j.ids[:0], j.ids[kept:]...)
		j.dropped += kept
	}
	j.ids = append(j.ids, id)
}

// Read returns the changes since p, and advances p. They are valid until the next call of Add. If
// `complete` is false, p was too old or of another journal, and any entry may have changed.
func (j *Journal) Read(p *Position) (ids []int32, complete bool) {
	complete = p.journal == j && p.read >= j.dropped
	if complete {
		ids = j.ids[p.read-j.dropped:]
	}
	*p = Position{j, j.dropped + int64(len(j.ids))}
	return ids, complete
}
