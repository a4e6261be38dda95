package catalogue

import (
	"slices"

	"choir.example/internal/basket/dictionary"
	"choir.example/internal/data/schemas"
)

// Value numbers the values of all attributes of an Index together, from 1.
type Value = int32

// attributes holds the values of each item, and the items of each value.
type attributes struct {
	names  []string
	values *dictionary.Dictionary // by valueKey
	// cells holds, by attribute and slot, a single value, 0 for none, or else ^offset in `several`.
	cells   [][]int32
	several []int32   // for each such cell, the number of values, and then the values
	byValue []posting // by Value
	postings
}

func newAttributes(names []string) attributes {
	a := attributes{names: slices.Clone(names), values: dictionary.New(),
		cells: make([][]int32, len(names)), byValue: []posting{{}}}
	a.addSlot()
	return a
}

func valueKey(attribute int, value string) string { return string(rune(attribute)) + value }

func (a *attributes) addSlot() {
	for i := range a.cells {
		a.cells[i] = append(a.cells[i], 0)
	}
}

// of returns the values of an item's attribute, without copying them.
func (a *attributes) of(slot Slot, attribute int) []Value {
	switch cell := a.cells[attribute][slot]; {
	case cell > 0:
		return a.cells[attribute][slot:][:1]
	case cell < 0:
		return a.several[^cell+1:][:a.several[^cell]]
	}
	return nil
}

// set replaces an item's values, and reports whether they differ.
func (a *attributes) set(slot Slot, texts map[string][]string) (changed bool) {
	for attribute, name := range a.names {
		old := a.of(slot, attribute)
		values := a.number(attribute, texts[name])
		if slices.Equal(old, values) {
			continue
		}
		changed = true
		for _, v := range old {
			a.byValue[v].items--
		}
		for _, v := range values {
			if _, had := slices.BinarySearch(old, v); had {
				a.byValue[v].items++
			} else {
				a.add(&a.byValue[v], slot, 0)
			}
		}
		a.store(slot, attribute, values)
	}
	return changed
}

// number returns the distinct values of some texts in increasing order.
func (a *attributes) number(attribute int, texts []string) (values []Value) {
	for _, text := range texts {
		if text = schemas.ItemName(text); text != "" {
			values = append(values, a.values.Add(valueKey(attribute, text)))
		}
	}
	a.byValue = append(a.byValue, make([]posting, a.values.Len()-len(a.byValue))...)
	slices.Sort(values)
	return slices.Compact(values)
}

func (a *attributes) store(slot Slot, attribute int, values []Value) {
	switch cell := &a.cells[attribute][slot]; len(values) {
	case 0:
		*cell = 0
	case 1:
		*cell = values[0]
	default:
		*cell = ^int32(len(a.several))
		a.several = append(append(a.several, int32(len(values))), values...)
	}
}

// compact frees the memory of replaced values.
func (a *attributes) compact() {
	old := *a
	a.several = nil
	a.postings = postings{}
	clear(a.byValue)
	for attribute, cells := range a.cells {
		for slot := range Slot(len(cells)) {
			values := old.of(slot, attribute)
			for _, v := range values {
				a.add(&a.byValue[v], slot, 0)
			}
			a.store(slot, attribute, values)
		}
	}
}

func (a *attributes) bytes() int64 {
	n := a.values.Bytes() + a.postings.bytes() + 4*int64(cap(a.several)) + 8*int64(cap(a.byValue))
	for _, cells := range a.cells {
		n += 4 * int64(cap(cells))
	}
	return n
}

// ValueCount returns the largest Value.
func (x *Index) ValueCount() int { return x.attributes.values.Len() - 1 }

// Values yields the values of all attributes of an item.
func (x *Index) Values(slot Slot, yield func(Value)) {
	for attribute := range x.attributes.names {
		for _, v := range x.attributes.of(slot, attribute) {
			yield(v)
		}
	}
}

// With returns the slots that have a value, oldest first. It may also return slots that have lost
// the value, and may repeat slots. The result is valid until the index changes.
func (x *Index) With(v Value) []Slot { return x.attributes.slots(x.attributes.byValue[v]) }
