package schemas

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// Holdings records which items each row owner already has, and when they were acquired. A
// recommender needs this so that it never recommends an item that the customer already has; a
// history column is not enough, because it holds only the newest items. Holdings never leave their
// node. A Holdings is not safe for concurrent use.
type Holdings struct {
	Owner string // name of the column that identifies the row owner

	owner, item, time int // offsets of these columns in a row
	from, to          int // the history is row[from:to]
	byOwner           map[float64]holding
	latest            float64 // the latest time of any row
}

// holding lists one owner's items and their times, oldest first. Existing elements of items are
// never modified in place, because callers may hold the slice.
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

// Add records the item of a row. Rows must be added in order of arrival. A row without an owner or
// item is skipped.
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
		// Copy before inserting in the middle, because a caller may still be reading the old slice.
		of.items = slices.Clone(of.items)
	}
	h.byOwner[owner] = holding{slices.Insert(of.items, at, int32(row[h.item])),
		slices.Insert(of.times, at, row[h.time])}
}

// Remove undoes an earlier Add of the row.
func (h *Holdings) Remove(row Row) {
	of := h.byOwner[row[h.owner]]
	for at, item := range of.items {
		if float64(item) == row[h.item] && of.times[at] == row[h.time] {
			// Copy the items, because a caller may still hold the old slice.
			h.byOwner[row[h.owner]] = holding{slices.Concat(of.items[:at], of.items[at+1:]),
				slices.Delete(of.times, at, at+1)}
			return
		}
	}
}

// after returns the index of the first item that is later than the given time.
func (of holding) after(time float64) int {
	return sort.Search(len(of.times), func(i int) bool { return cmp.Less(time, of.times[i]) })
}

// Before returns, for each of the given stored rows, the items that its owner had before that row.
// It returns nil if h is nil. The caller must not modify the item slices.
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

// Complete prepares a row for prediction. It fills an empty history column with the customer's
// newest items. It fills a missing time with the current time (`now`, in Unix seconds).
//
// The first result lists all of the customer's items, and the caller must not modify it. The second
// result is true if the row names an unknown customer, for whom neither the row nor h has any
// items.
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

// present returns the time to give a new row of the given owner. Normally this is `now` (in Unix
// seconds), converted to the rows' time unit. If the owner's last row is not older than that, the
// result is just after that row's time. The new row is therefore always the owner's newest.
func (h *Holdings) present(owner, now float64) float64 {
	now = TimeLike(h.latest, now)
	if times := h.byOwner[owner].times; len(times) > 0 && times[len(times)-1] >= now {
		return math.Nextafter(times[len(times)-1], math.MaxFloat64)
	}
	return now
}
