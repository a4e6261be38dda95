package basket

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/sparse"
)

const (
	// deviceUnit is the popularity of an item that a device bought on the task's day, and the most
	// that one device can add to an item.
	deviceUnit = 1 << 10
	// oldPurchase is the popularity of an old or undated purchase. In a fleet without recent
	// purchases, items therefore rank by their number of customers.
	oldPurchase = deviceUnit / 32
	// deviceHalfLife is the half-life of a device's purchase, in days.
	deviceHalfLife = 14
	// maxPopularitySquared limits the squared norm of a device's popularity.
	maxPopularitySquared = 3 * 3 * deviceUnit * deviceUnit

	maxDevicePairs     = maxCustomerItems * (maxCustomerItems + 1) / 2
	maxDeviceRarePairs = maxCustomerItems * maxRarePairs
	// MaxDeviceValues is the largest number of non-zero values that CheckBounded accepts.
	MaxDeviceValues = 2*maxCustomerItems + maxDevicePairs + cellsPerPair*cellLen*maxDeviceRarePairs
)

// CountBounded is like CountDevice, but its vector passes CheckBounded. Purchases age until `day`,
// in days since 1970, because a device's own newest purchase may be years old.
func (l *Log) CountBounded(vector *sparse.Builder, m Model, day int64) {
	held := l.holdout()
	items := l.mergedItemSet(held)
	for i, weight := range l.popularityOn(day, items, held) {
		vector.Set(int(items[i]), 1)
		vector.Set(m.ids()+int(items[i]), weight)
	}
	rare := sketchIn(vector, m.ids())
	for _, p := range m.countPairs(vector, [][]int32{items}) {
		rare.addApart(p.pair)
	}
}

// popularityOn returns the rounded and clipped popularity of the items. Each counts once, by the
// purchase that is nearest to the day. A date in the future ages like one in the past: a clock that
// is a day ahead then costs little, and a mistyped year is not recent for ever.
func (l *Log) popularityOn(day int64, items []int32, held holdout) []int32 {
	recent := map[int32]float64{}
	for customer, lines := range l.customers.Events {
		for _, n := range lines {
			if l.trainsOn(customer, n, held) && n.time >= firstDate {
				age := math.Abs(float64(day) - math.Floor(n.time/secondsPerDay))
				recent[n.item] = max(recent[n.item], decay(age, deviceHalfLife))
			}
		}
	}
	weights, squared := make([]int32, len(items)), 0.0
	for i, item := range items {
		weights[i] = oldPurchase + int32(math.Round((deviceUnit-oldPurchase)*recent[item]))
		squared += float64(weights[i] * weights[i])
	}
	if squared > maxPopularitySquared {
		for i, w := range weights { // truncating cannot raise the norm
			weights[i] = int32(float64(w) * math.Sqrt(maxPopularitySquared/squared))
		}
	}
	return weights
}

// CheckBounded returns an error if a vector counts for more than one customer. The arguments are
// its non-zero values and their increasing indexes.
func CheckBounded(ids int, indexes, values []int32) error {
	for _, section := range []struct {
		name                 string
		end                  int
		count, each, squared int
	}{
		{"customers of items", ids, maxCustomerItems, 1, maxCustomerItems},
		{"recent purchases", 2 * ids, maxCustomerItems, deviceUnit, maxPopularitySquared},
		{"customers of pairs", CountsLen(ids) - sketchLen(ids), maxDevicePairs, 1, maxDevicePairs},
	} {
		n, _ := slices.BinarySearch(indexes, int32(section.end))
		left := section.squared
		for i, x := range values[:n] {
			left -= int(x * x)
			if x < 0 || int(x) > section.each || i >= section.count || left < 0 {
				return fmt.Errorf("the %s exceed the bound for one device", section.name)
			}
		}
		indexes, values = indexes[n:], values[n:]
	}
	return checkSketch(ids, indexes, values)
}

// checkSketch verifies that a device's sketch consists of distinct pairs with one customer each.
// Its numbers are residues, which no norm can bound. But addApart keeps each pair readable, so the
// sketch can be built again and compared.
func checkSketch(ids int, indexes, values []int32) error {
	rebuilt, pairs := sketchIn(sparse.New(CountsLen(ids)), ids), 0
	for i := 0; i+2 < len(values) && pairs < maxDeviceRarePairs; i++ {
		p := pair{values[i+1], values[i+2], 1}
		if (int(indexes[i])-rebuilt.offset)%cellLen == 0 && p.valid(ids) && rebuilt.addApart(p) {
			pairs++
		}
	}
	want, _ := rebuilt.vector.Values()
	same := len(values) == len(slices.DeleteFunc(want, func(x int32) bool { return x == 0 }))
	for i, at := range indexes {
		same = same && rebuilt.vector.At(int(at)) == values[i]
	}
	if !same {
		return errors.New("the customers of rare pairs exceed the bound for one device")
	}
	return nil
}
