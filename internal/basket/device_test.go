package basket

import (
	"slices"
	"testing"

	"choir.example/internal/encoding/sparse"
)

// bounded returns a device's vector on day 0 of type sale. It adds a basket to hold out.
func bounded(t *testing.T, m Model, sales ...sale) *sparse.Builder {
	t.Helper()
	v := sparse.New(CountsLen(m.ids()))
	logOf(purchaseSchema(t, m.ids()-1), append(sales, sale{day: 9000, item: 1})).CountBounded(v, m,
		20000)
	if err := checkBounded(m, v); err != nil {
		t.Fatal(err)
	}
	return v
}

func checkBounded(m Model, v *sparse.Builder) error {
	all, support := v.Values()
	indexes := slices.DeleteFunc(support.Indexes, func(at int32) bool { return v.At(int(at)) == 0 })
	return CheckBounded(m.ids(), indexes, slices.DeleteFunc(all, func(x int32) bool { return x == 0 }))
}

// modelOf returns a model in which each item has three customers.
func modelOf(items int) Model {
	m, three := View(make([]float32, Size(items+1, 1)), items+1), slices.Repeat([]int64{3}, items+1)
	m.setItems(three, three)
	return m
}

func TestDevicePurchasesAgeByTheTasksDate(t *testing.T) {
	const counter = -19999
	// The weight is 32 + 992 / 2^(age/14).
	for day, want := range map[float64]int32{0: 1024, -14: 528, -28: 280, -5000: 32, 1: 976, 5000: 32,
		counter: 32} {
		if got := bounded(t, modelOf(3), sale{day: day, item: 2}).At(4 + 2); got != want {
			t.Errorf("day %v: popularity %d, want %d", day, got, want)
		}
	}
}

func TestRepeatedOrdersOfADeviceCountOnce(t *testing.T) {
	var sales []sale
	for i := range 300 {
		sales = append(sales, sale{day: float64(i) / 400, item: 2})
	}
	if v := bounded(t, modelOf(3), sales...); v.At(2) != 1 || v.At(4+2) != deviceUnit {
		t.Errorf("%d customers and popularity %d", v.At(2), v.At(4+2))
	}
}

func TestDeviceDropsItemsAndClipsPopularity(t *testing.T) {
	var sales []sale
	for i := range 600 {
		sales = append(sales, sale{day: float64(i) / 1000, item: float64(1001 + i)})
	}
	v := bounded(t, modelOf(1600), sales...)
	for item := 1001; item <= 1600; item++ {
		want := [2]int32{1, 137} // 3 * 1024 / sqrt(500)
		if item <= 1100 {
			want = [2]int32{}
		}
		if got := [2]int32{v.At(item), v.At(1601 + item)}; got != want {
			t.Fatalf("item %d has customers and popularity %v, want %v", item, got, want)
		}
	}
}

func TestCountsBeyondTheBoundAreRejected(t *testing.T) {
	const ids = 1601
	m, rare := modelOf(ids-1), pair{5, 1600, 1}
	fill := func(at, n int, x int32) func(sketch) {
		return func(s sketch) {
			for i := range n {
				s.vector.Set(at+i, x)
			}
		}
	}
	for name, change := range map[string]func(sketch){
		"two customers":       fill(5, 1, 2),
		"negative":            fill(5, 1, -1),
		"too many items":      fill(1, 501, 1),
		"one popular item":    fill(ids+5, 1, deviceUnit+1),
		"ten popular items":   fill(ids+5, 10, deviceUnit),
		"a pair twice":        fill(2*ids, 1, 2),
		"too many pairs":      fill(2*ids, maxDevicePairs+1, 1),
		"a rare pair twice":   func(s sketch) { s.add(rare) },
		"part of a rare pair": func(s sketch) { fill(s.offset+s.cell(rare, 1), cellLen, 0)(s) },
	} {
		s := sketchIn(bounded(t, m, sale{item: 5}, sale{item: 1600}), ids)
		if s.vector.At(s.offset+s.cell(rare, 0)) != 1 {
			t.Fatal("the device omits its rare pair")
		}
		change(s)
		if checkBounded(m, s.vector) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
