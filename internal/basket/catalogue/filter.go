package catalogue

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// Condition requires one of some values of an attribute, or none of them if Not is true.
type Condition struct {
	Attribute string
	Values    []string
	Not       bool
}

// Filter selects the items that meet all of some conditions. An item that the catalogue lacks has
// no values. A Filter is immutable, and stays valid when the catalogue changes or is replaced.
type Filter struct{ conditions []Condition }

// Filter returns the filter for some conditions, which it retains. An unknown attribute is an
// error, whereas an unknown value matches no item.
func (x *Index) Filter(conditions []Condition) (*Filter, error) {
	names := x.attributes.names
	for _, c := range conditions {
		switch {
		case len(names) == 0:
			return nil, fmt.Errorf("the catalogue has no attributes to filter by, such as %.40q",
				c.Attribute)
		case !slices.Contains(names, c.Attribute):
			return nil, fmt.Errorf("the catalogue has no attribute %.40q; it has %s", c.Attribute,
				strings.Join(names, ", "))
		}
	}
	return &Filter{conditions}, nil
}

// Unmatched returns the filter's values that no item has had, as attribute=value. The filter may be
// nil.
func (x *Index) Unmatched(f *Filter) (values []string) {
	if f == nil {
		return nil
	}
	for _, c := range f.conditions {
		attribute := slices.Index(x.attributes.names, c.Attribute)
		for _, text := range c.Values {
			if x.attributes.values.Find(valueKey(attribute, schemas.ItemName(text))) == 0 {
				values = append(values, c.Attribute+"="+text)
			}
		}
	}
	return values
}

// Matcher applies a Filter and availability to an Index. It is valid until the index changes.
type Matcher struct {
	index *Index
	tests []test
}

type test struct {
	attribute int
	values    []Value // sorted; if it is empty, `attribute` may be invalid
	not       bool
}

// Matcher returns the matcher for a filter, which may be nil.
func (x *Index) Matcher(f *Filter) Matcher {
	m := Matcher{index: x}
	if f == nil {
		return m
	}
	for _, c := range f.conditions {
		t := test{attribute: slices.Index(x.attributes.names, c.Attribute), not: c.Not}
		for _, text := range c.Values {
			v := x.attributes.values.Find(valueKey(t.attribute, schemas.ItemName(text)))
			if v != 0 {
				t.values = append(t.values, v)
			}
		}
		slices.Sort(t.values)
		t.values = slices.Compact(t.values)
		m.tests = append(m.tests, t)
	}
	return m
}

// Passes reports whether an item is available and meets the conditions.
func (m *Matcher) Passes(slot Slot) bool {
	for i := range m.tests {
		if t := &m.tests[i]; t.finds(&m.index.attributes, slot) == t.not {
			return false
		}
	}
	return m.index.Available(slot)
}

func (t *test) finds(a *attributes, slot Slot) bool {
	if len(t.values) == 0 {
		return false
	}
	for _, v := range a.of(slot, t.attribute) {
		if _, found := slices.BinarySearch(t.values, v); found {
			return true
		}
	}
	return false
}

// Narrowest returns the values of the positive condition that the fewest items meet. Every item
// that passes has one of them. ok is false if there is no such condition.
func (m *Matcher) Narrowest() (values []Value, ok bool) {
	fewest := 0
	for _, t := range m.tests {
		items := 0
		for _, v := range t.values {
			items += int(m.index.attributes.byValue[v].items)
		}
		if !t.not && (!ok || items < fewest) {
			values = t.values
			fewest = items
			ok = true
		}
	}
	return values, ok
}

// All yields the catalogue's items that pass, those that were added last first. It may repeat
// items.
func (m *Matcher) All(yield func(Slot) bool) {
	x := m.index
	values, narrowed := m.Narrowest()
	for _, v := range values {
		for _, slot := range slices.Backward(x.With(v)) {
			if m.Passes(slot) && !yield(slot) {
				return
			}
		}
	}
	if narrowed {
		return
	}
	for slot, s := range slices.Backward(x.states) {
		if s == available && m.Passes(Slot(slot)) && !yield(Slot(slot)) {
			return
		}
	}
}
