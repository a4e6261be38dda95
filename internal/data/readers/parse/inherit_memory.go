package parse

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

const (
	// generationBytes is the approximate size of one generation of first lines. It holds at least
	// 10,000 groups with 20 short cells each.
	generationBytes = 16 << 20
	// maxGroups limits the hashes of forgotten groups to 128 MiB.
	maxGroups = 1 << 24
)

// firstCells is what a group's first line passes on to its later lines.
type firstCells struct {
	cells []any
	err   error // not nil if the group's real first line is unknown
	// headless is true if the line only continues its group.
	headless bool
	cut      bool // whether such a group is the first of the file
}

// firstLines holds the first lines of recent groups in two generations. Of older groups it keeps
// only a hash, so that a late line is not mistaken for the first line of a new group. The zero
// value is ready to use.
type firstLines struct {
	newer, older map[string]firstCells
	bytes        int      // approximate size of newer
	forgotten    []uint64 // sorted
	seed         maphash.Seed
}

func (m *firstLines) find(group string) (firstCells, bool) {
	first, known := m.newer[group]
	if !known {
		first, known = m.older[group]
	}
	return first, known
}

func (m *firstLines) wasForgotten(group string) bool {
	if len(m.forgotten) == 0 {
		return false
	}
	_, found := slices.BinarySearch(m.forgotten, maphash.String(m.seed, group))
	return found
}

// add takes ownership of first.cells.
func (m *firstLines) add(group string, first firstCells) error {
	const groupOverhead, cellOverhead = 100, 40 // bytes
	if m.newer == nil {
		m.newer, m.seed = map[string]firstCells{}, maphash.MakeSeed()
	}
	if m.bytes > generationBytes {
		if len(m.forgotten)+len(m.older) > maxGroups {
			return fmt.Errorf("a file with inherited columns may have about %d million groups; split "+
				"the file", maxGroups/1_000_000)
		}
		m.forgetOlder()
		m.newer, m.older, m.bytes = map[string]firstCells{}, m.newer, 0
	}
	m.bytes += groupOverhead + len(group)
	for i, cell := range first.cells {
		if text, ok := cell.(string); ok {
			first.cells[i] = strings.Clone(text) // a field shares the memory of its whole line
		}
		m.bytes += cellOverhead + len(CellText(cell))
	}
	m.newer[strings.Clone(group)] = first
	return nil
}

// forgetOlder merges the hashes of the older generation into m.forgotten.
func (m *firstLines) forgetOlder() {
	var added []uint64
	for group := range m.older {
		added = append(added, maphash.String(m.seed, group))
	}
	slices.Sort(added)
	old := len(m.forgotten)
	m.forgotten = append(m.forgotten, added...)
	for left := len(added); left > 0; {
		to := old + left - 1
		if old > 0 && m.forgotten[old-1] > added[left-1] {
			old--
			m.forgotten[to] = m.forgotten[old]
		} else {
			left--
			m.forgotten[to] = added[left]
		}
	}
}
