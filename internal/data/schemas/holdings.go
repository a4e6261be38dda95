package schemas

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// Holdings knows which items each owner has, and since when. A history holds only the newest of
// them, but a recommender must offer none of them again. Holdings never leave their node. They are
// not safe for concurrent use.
type Holdings struct {
	Owner string // name of the column that says whose a row is

	owner, item, time int // places in a row
	from, to          int // of the history
	byOwner           map[float64]holding
	latest            float64 // the largest time
}

// holding has an owner's items, the oldest first. Only appending changes the slices in place.
type holding struct {
	items []int32
	times []float64
}

func NewHoldings(s *Schema, rows []Row) *Holdings {
	i := slices.IndexFunc(s.Columns, func(c Column) bool { return c.gathered() && c.Of == s.Label })
	if i < 0 || NewGathering(s).time() < 0 {
		return nil
	}
	places := s.places()
	h := &Holdings{
		Owner: s.Columns[i].By,
		owner: places[s.column(s.Columns[i].By)], item: s.labelPlace(), time: NewGathering(s).time(),
		from: places[i], to: places[i+1], byOwner: map[float64]holding{},
	}
	byTime := func(a, b Row) int { return cmp.Compare(a[h.time], b[h.time]) }
	for _, row := range slices.SortedStableFunc(slices.Values(rows), byTime) {
		h.Add(row)
	}
	return h
}

// Add adds a row that arrived after all others. It skips a row without owner or item.
func (h *Holdings) Add(row Row) {
	owner := row[h.owner]
	if math.IsNaN(owner) || math.IsNaN(row[h.item]) {
		return
	}
	if row[h.time] > h.latest {
		h.latest = row[h.time]
	}
	of := h.byOwner[owner]
	at := of.after(row[h.time])
	if at < len(of.items) {
		of.items = slices.Clone(of.items) // a caller may still read the old ones
	}
	h.byOwner[owner] = holding{slices.Insert(of.items, at, int32(row[h.item])),
		slices.Insert(of.times, at, row[h.time])}
}

// Remove takes back a row that was added.
func (h *Holdings) Remove(row Row) {
	of := h.byOwner[row[h.owner]]
	for at, item := range of.items {
		if float64(item) == row[h.item] && of.times[at] == row[h.time] {
			h.byOwner[row[h.owner]] = holding{slices.Concat(of.items[:at], of.items[at+1:]), // see Add
				slices.Delete(of.times, at, at+1)}
			return
		}
	}
}

// after returns the place of the first item that came after a time.
func (of holding) after(time float64) int {
	return sort.Search(len(of.times), func(i int) bool { return cmp.Less(time, of.times[i]) })
}

// Before returns for each stored row the items that its owner had already. It returns nil if h is
// nil. The items are read only.
func (h *Holdings) Before(rows []Row) (items [][]int32) {
	if h == nil {
		return nil
	}
	for _, row := range rows {
		of := h.byOwner[row[h.owner]]
		at, _ := slices.BinarySearch(of.times, row[h.time])
		at += max(slices.Index(of.items[at:of.after(row[h.time])], int32(row[h.item])), 0)
		items = append(items, of.items[:at])
	}
	return items
}

// Complete prepares a row for a prediction: an empty history becomes the owner's newest items, and
// a missing time becomes now, in seconds. It returns all items of the owner, read only. stranger
// says that the row has no history, and names an owner without items.
func (h *Holdings) Complete(row Row, now float64) (items []int32, stranger bool) {
	if row[h.time] != row[h.time] {
		row[h.time] = h.present(row[h.owner], now)
	}
	items = h.byOwner[row[h.owner]].items
	if row[h.to-1] != 0 {
		return items, false
	}
	for back := range min(len(items), h.to-h.from) {
		row[h.to-1-back] = float64(items[len(items)-1-back])
	}
	return items, len(items) == 0 && row[h.owner] == row[h.owner]
}

// present converts now from seconds to the unit of the rows. The result is never before the owner's
// last row, so feedback is the newest item even if a file's clock was ahead.
func (h *Holdings) present(owner, now float64) float64 {
	_, unit := TimeOf(h.latest)
	now = unit.number(now)
	if times := h.byOwner[owner].times; len(times) > 0 && times[len(times)-1] >= now {
		return math.Nextafter(times[len(times)-1], math.MaxFloat64)
	}
	return now
}
