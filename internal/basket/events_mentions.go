package basket

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/timeline"
)

// mention locates an event that has some item or word.
type mention struct {
	visit  int32
	second uint32
}

// secondOf clamps a time. It avoids min and max, which are slow for floats.
func secondOf(time float64) uint32 {
	const last = math.MaxUint32 - 1
	switch {
	case time >= last:
		return last
	case time > 0:
		return uint32(time)
	}
	return 0
}

// mentions holds numbered lists of mentions. After a call of settle, each is sorted by time.
type mentions struct {
	timeline.Lists[mention]
	// unsorted holds, for each list that is out of order, the length of a sorted prefix.
	unsorted map[int32]int32
}

func (x *mentions) add(list int32, m mention) {
	all := x.Of(list)
	if len(all) > 0 && m.second < all[len(all)-1].second && x.unsorted[list] == 0 {
		if x.unsorted == nil {
			x.unsorted = map[int32]int32{}
		}
		x.unsorted[list] = int32(len(all))
	}
	x.Add(list, m)
}

// settle sorts only the end of a list that has gained a late event.
func (x *mentions) settle() {
	older := func(a, b mention) int { return cmp.Compare(a.second, b.second) }
	for list, from := range x.unsorted {
		all := x.Of(list)
		first, _ := slices.BinarySearchFunc(all[:from], slices.MinFunc(all[from:], older), older)
		slices.SortStableFunc(all[first:], older)
	}
	x.unsorted = nil
}
