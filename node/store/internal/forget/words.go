package forget

import (
	"slices"

	"choir.example/model/data"
)

// Words finds the categories and listed ids of a schema that no row has.
type Words struct {
	schema *data.Schema
	lists  []*list
	unused int
}

// list is a column with words that may go.
type list struct {
	column int
	first  float64 // the value of its first word
	places []int   // in a row: its own, and those of its histories
	used   []bool  // by word
	moved  map[float64]float64
}

// WordsBeyond starts a search for the words of a schema that another one with the same columns
// lacks. The other words always stay.
func WordsBeyond(s, kept *data.Schema) *Words {
	w := &Words{schema: s}
	for k, c := range s.Columns {
		stay := slices.Sorted(slices.Values(kept.Columns[k].Categories))
		if len(stay) == len(c.Categories) {
			continue
		}
		l := &list{column: k, moved: map[float64]float64{}}
		if c.Kind == data.ID {
			l.first = 1
		}
		for _, word := range c.Categories {
			_, stays := slices.BinarySearch(stay, word)
			l.used = append(l.used, stays)
		}
		for _, p := range place(s,
			func(o *data.Column) bool { return o.Name == c.Name || isHistory(o, c.Name) }) {
			for at := p.from; at < p.to; at++ {
				l.places = append(l.places, at)
			}
		}
		w.lists, w.unused = append(w.lists, l), w.unused+len(c.Categories)-len(stay)
	}
	return w
}

func isHistory(c *data.Column, of string) bool { return c.Kind == data.Sequence && c.Of == of }

// Note keeps the words of a row.
func (w *Words) Note(row data.Row) {
	for _, l := range w.lists {
		for _, at := range l.places {
			if i := row[at] - l.first; i >= 0 && int(i) < len(l.used) && !l.used[int(i)] {
				l.used[int(i)] = true
				w.unused--
			}
		}
	}
}

// AllUsed reports whether there is no word to drop.
func (w *Words) AllUsed() bool { return w.unused == 0 }

// Drop returns the schema without the words that no noted row has. The last words of a list fill
// its gaps, so that few rows change. renumber converts a row in place, and reports whether it has
// changed; it is nil if no row does. Drop ends the search.
func (w *Words) Drop() (_ *data.Schema, renumber func(data.Row) bool) {
	out := *w.schema
	out.Columns = slices.Clone(out.Columns)
	for _, l := range w.lists {
		c := &out.Columns[l.column]
		c.Categories = l.close(c.Categories)
		if len(l.moved) > 0 {
			renumber = w.renumber
		}
		if c.Kind != data.ID {
			continue
		}
		was := c.Max
		c.Max = float64(len(c.Categories))
		for i := range out.Columns {
			if h := &out.Columns[i]; isHistory(h, c.Name) && h.Max == was {
				h.Max = c.Max
			}
		}
	}
	return &out, renumber
}

// close returns the used words, and notes which of them have moved.
func (l *list) close(words []string) []string {
	words = slices.Clone(words)
	for i := 0; i < len(words); {
		last := len(words) - 1
		switch {
		case l.used[i]:
			i++
			continue
		case l.used[last]:
			words[i], l.used[i] = words[last], true
			l.moved[l.first+float64(last)] = l.first + float64(i)
		}
		words[last], words = "", words[:last]
	}
	return slices.Clip(words)
}

func (w *Words) renumber(row data.Row) (changed bool) {
	for _, l := range w.lists {
		for _, at := range l.places {
			if to, moved := l.moved[row[at]]; moved {
				row[at], changed = to, true
			}
		}
	}
	return changed
}
