package basket

import "math"

// visitTable finds the current visit of a key. It reads the keys from the visits, and therefore
// needs a fifth of a map's memory. Its zero value is empty.
type visitTable struct {
	cells []int32 // ids plus one, with linear probing; the length is 0 or a power of two
	used  int
}

func (t *visitTable) find(visits []visit, key float64) (id int32, known bool) {
	if t.used == 0 {
		return noVisit, false
	}
	cell := *t.cell(visits, key)
	return cell - 1, cell != 0
}

// set makes a visit the current one of its key.
func (t *visitTable) set(visits []visit, id int32) {
	if 3*t.used >= 2*len(t.cells) {
		old := t.cells
		t.cells = make([]int32, max(2*len(old), 8))
		for _, cell := range old {
			if cell != 0 {
				*t.cell(visits, visits[cell-1].key) = cell
			}
		}
	}
	cell := t.cell(visits, visits[id].key)
	if *cell == 0 {
		t.used++
	}
	*cell = id + 1
}

// cell returns the cell that holds a key's visit, or else the free one for it.
func (t *visitTable) cell(visits []visit, key float64) *int32 {
	mask := uint64(len(t.cells) - 1)
	for at := mix(math.Float64bits(key)); ; at++ {
		if cell := &t.cells[at&mask]; *cell == 0 || visits[*cell-1].key == key {
			return cell
		}
	}
}
