package growth

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
)

// Vocabularies lets the writers of one table look up and add words in constant time, however many
// the table has. The zero value is ready, and is safe for concurrent use.
type Vocabularies struct {
	mu      sync.Mutex // guards the maps, whose keys are column names
	indexes map[string]*index
	// spare holds the lists that a Growth has finished, with their unused capacity. Older schemas
	// share their memory, so only one Growth may append to each.
	spare map[string][]string
}

// indexOf returns an index that covers the vocabulary of column c of s.
func (v *Vocabularies) indexOf(s *schemas.Schema, c *schemas.Column) *index {
	v.mu.Lock()
	defer v.mu.Unlock()
	how := spelling{kind: c.Kind, folds: schemas.Folds(s, c), foldsWidth: s.FoldWidth}
	x := v.indexes[c.Name]
	if x == nil || x.spelling != how || !x.agreesWith(c.Categories) {
		x = &index{spelling: how, values: make(map[string]float64, len(c.Categories))}
		if v.indexes == nil {
			v.indexes = map[string]*index{}
		}
		v.indexes[c.Name] = x
	}
	x.extend(s, c)
	return x
}

// keepSpare moves the unused capacity of a column's list to v.
func (v *Vocabularies) keepSpare(c *schemas.Column) {
	if cap(c.Categories) == len(c.Categories) {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.spare == nil {
		v.spare = map[string][]string{}
	}
	v.spare[c.Name] = c.Categories
	c.Categories = slices.Clip(c.Categories)
}

// takeSpare gives a column's list its unused capacity back, unless another Growth has taken it.
func (v *Vocabularies) takeSpare(c *schemas.Column) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if list := v.spare[c.Name]; len(list) == len(c.Categories) && &list[0] == &c.Categories[0] {
		c.Categories = list
		delete(v.spare, c.Name)
	}
}

// spelling holds the settings that determine an index's entries.
type spelling struct {
	kind              schemas.Kind
	folds, foldsWidth bool
}

// index maps the words of a list to the numbers that represent them in a row. If the column ignores
// case, it also has the folded words. It serves all earlier versions of its list too.
type index struct {
	spelling spelling
	words    []string     // guarded by Vocabularies.mu
	mu       sync.RWMutex // guards values
	values   map[string]float64
}

// agreesWith reports whether a list is an earlier or a later version of the indexed one.
func (x *index) agreesWith(list []string) bool {
	return schemas.StartsWith(list, x.words) || schemas.StartsWith(x.words, list)
}

// extend adds the words that column c of s has gained.
func (x *index) extend(s *schemas.Schema, c *schemas.Column) {
	if len(c.Categories) < len(x.words) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := len(x.words); i < len(c.Categories); i++ {
		word := c.Categories[i]
		if x.spelling.folds { // the first category wins if several differ only in case
			folded := schemas.FoldedIn(s, word)
			if _, taken := x.values[folded]; !taken {
				x.values[folded] = valueOf(c, i)
			}
		}
		x.values[schemas.Composed(word)] = valueOf(c, i)
	}
	x.words = c.Categories
}

// find ignores the words that the list has gained since the version in column c.
func (x *index) find(c *schemas.Column, text string) (value float64, known bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	value, known = x.values[text]
	return value, known && value < valueOf(c, len(c.Categories))
}
