package keyindex

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Gap is an inclusive range of Key.High values in which an index has lost entries.
type Gap struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// In reports whether k is in the range g.
func (k Key) In(g Gap) bool { return g.From <= k.High && k.High <= g.To }

// Loss describes the entries that Salvage could not read.
type Loss struct {
	Entries int // number of lost entries; math.MaxInt if unknown
	Gaps    []Gap
}

// IsWhole reports whether the index with the given name is intact. `names` must list every name in
// `values` that has the index's name as a prefix.
func IsWhole(values Values, name string, names []string) bool {
	x, err := Open(values, name)
	if err != nil || len(x.runs) == 0 && len(runsAmong(name, names)) > 0 {
		return false
	}
	for _, r := range x.runs {
		if x.turnTo(r, Key{}) != nil {
			return false
		}
	}
	return x.Each(func(Entry) error { return nil }) == nil
}

// Salvage passes each readable entry of an index to the callback, and then removes the index. It
// visits the index's sorted runs from newest to oldest. The `names` argument must list every stored
// value whose name starts with the index's name.
func Salvage(values Values, name string, names []string, do func(Entry) error) (Loss, error) {
	x, err := Open(values, name)
	listed := err == nil && len(x.runs) > 0
	if !listed {
		x = &Index{values: values, name: name, runs: runsAmong(name, names)}
	}
	var loss Loss
	for _, r := range slices.Backward(x.runs) {
		var last uint64 // Key.High of the last entry read from this run
		// The flag `open` means that the end of the current range of lost keys is not known yet. An
		// unreadable page sets the flag, and the next readable page clears it.
		open := false
		for n := range r.pages() {
			page, err := values.Get(nil, x.pageName(r, n))
			values.Remove(x.pageName(r, n))
			if err != nil || len(page) == 0 || len(page)%entryBytes != 0 {
				loss.Entries += int(min(pageEntries, r.entries-uint64(n)*pageEntries))
				if !open {
					loss.Gaps, open = append(loss.Gaps, Gap{last, math.MaxUint64}), true
				}
				continue
			}
			if open {
				loss.Gaps[len(loss.Gaps)-1].To, open = KeyOf(page).High, false
			}
			for b := range slices.Chunk(page, entryBytes) {
				last = KeyOf(b).High
				if err := do(entryOf(b)); err != nil {
					return loss, err
				}
			}
		}
		values.Remove(x.fencesName(r))
	}
	if !listed && loss.Entries > 0 {
		loss.Entries = math.MaxInt
	}
	values.Remove(name)
	return loss, nil
}

// runsAmong reconstructs an index's list of sorted runs from the names of its stored pages, for use
// when the stored list is lost. It returns the oldest run first. The entry counts are estimates,
// because it assumes that every page is full.
func runsAmong(name string, names []string) (runs []*run) {
	entries := map[uint64]uint64{}
	for _, one := range names {
		var number, page uint64
		if n, _ := fmt.Sscanf(strings.TrimPrefix(one, name), "/%d/%d", &number, &page); n == 2 {
			entries[number] = max(entries[number], (page+1)*pageEntries)
		}
	}
	for number, n := range entries {
		runs = append(runs, &run{number: number, entries: n})
	}
	slices.SortFunc(runs, func(a, b *run) int { return cmp.Compare(a.number, b.number) })
	return runs
}
