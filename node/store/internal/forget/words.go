package forget

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// Words finds the unused entries in a schema's vocabulary: the categories and listed ids that occur
// in no row.
type Words struct {
	schema *schemas.Schema
	lists  []*list
	unused int
}

// list tracks which entries of one column's vocabulary (its categories or listed ids) are in use.
type list struct {
	column int
	// `first` is the number with which rows refer to the first vocabulary entry. It is 1 for an id
	// column and 0 for other columns.
	first float64
	// places lists the indexes in a row at which the vocabulary's entries can occur. These indexes
	// cover the column itself and any history columns built from it.
	places []int
	// used[i] is true if vocabulary entry i occurs in a row, or must be kept even if it is unused.
	used []bool
	// kept[i] is true if entry i must be kept even if it is unused.
	kept []bool
}

// WordsBeyond starts a search for the vocabulary entries of schema s that no row uses. Entries that
// are listed in the schema `kept` always count as used. Both schemas must have the same columns.
func WordsBeyond(s, kept *schemas.Schema) *Words {
	w := &Words{schema: s}
	for k, c := range s.Columns {
		stay := slices.Sorted(slices.Values(kept.Columns[k].Categories))
		if len(stay) == len(c.Categories) {
			continue
		}
		l := &list{column: k}
		if c.Kind == schemas.ID {
			l.first = 1
		}
		for _, word := range c.Categories {
			_, stays := slices.BinarySearch(stay, word)
			stays = stays || schemas.IsPlaceholder(word)
			l.used = append(l.used, stays)
			if !stays {
				w.unused++
			}
		}
		for _, p := range place(s,
			func(o *schemas.Column) bool { return o.Name == c.Name || isHistory(o, c.Name) }) {
			for at := p.from; at < p.to; at++ {
				l.places = append(l.places, at)
			}
		}
		l.kept = slices.Clone(l.used)
		w.lists = append(w.lists, l)
	}
	return w
}

func isHistory(c *schemas.Column, of string) bool {
	return c.Kind == schemas.Sequence && c.Of == of
}

// Note marks the vocabulary entries that occur in row as used.
func (w *Words) Note(row schemas.Row) {
	for _, l := range w.lists {
		for _, at := range l.places {
			if i := row[at] - l.first; i >= 0 && int(i) < len(l.used) && !l.used[int(i)] {
				l.used[int(i)] = true
				w.unused--
			}
		}
	}
}

// AssumeAllUsed limits the search to the entries that MarkUnused names afterwards.
func (w *Words) AssumeAllUsed() {
	for _, l := range w.lists {
		l.used = slices.Repeat([]bool{true}, len(l.used))
	}
	w.unused = 0
}

// MarkUnused marks the vocabulary entries of a row that is being removed as unused.
func (w *Words) MarkUnused(row schemas.Row) {
	for _, l := range w.lists {
		for _, at := range l.places {
			if i := row[at] - l.first; i >= 0 && int(i) < len(l.used) && l.used[int(i)] &&
				!l.kept[int(i)] {
				l.used[int(i)] = false
				w.unused++
			}
		}
	}
}

// AllUsed reports whether no vocabulary entry can be removed.
func (w *Words) AllUsed() bool { return w.unused == 0 }

// Blanked returns a copy of the schema in which each unused vocabulary entry is replaced with a
// placeholder. Stored rows refer to entries by index, so the other entries must keep their
// positions.
func (w *Words) Blanked() *schemas.Schema {
	out := *w.schema
	out.Columns = slices.Clone(out.Columns)
	for _, l := range w.lists {
		c := &out.Columns[l.column]
		c.Categories = l.blanked(c.Categories)
	}
	return &out
}

func (l *list) blanked(words []string) []string {
	// Collect the placeholders that are already in the vocabulary, because each new placeholder
	// must be unique.
	taken := map[string]bool{}
	for _, word := range words {
		if schemas.IsPlaceholder(word) {
			taken[word] = true
		}
	}
	words, n := slices.Clone(words), 0
	for i, used := range l.used {
		if used {
			continue
		}
		for taken[schemas.Placeholder(n)] {
			n++
		}
		words[i], n = schemas.Placeholder(n), n+1
	}
	return words
}
