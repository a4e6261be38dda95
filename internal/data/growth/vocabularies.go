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
		x = &index{spelling: how}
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

// returnSpare undoes takeSpare, and discards the words that column c has gained since `was`.
func (v *Vocabularies) returnSpare(c, was *schemas.Column) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if &c.Categories[0] == &was.Categories[0] && v.spare != nil && v.spare[c.Name] == nil {
		v.spare[c.Name] = c.Categories[:len(was.Categories)]
	}
}

// spelling holds the settings that determine an index's entries.
type spelling struct {
	kind              schemas.Kind
	folds, foldsWidth bool
}

// index finds the words of a list. If the column ignores case, it also has the folded words. It
// serves all earlier versions of its list too.
type index struct {
	spelling spelling
	words    []string     // guarded by Vocabularies.mu
	mu       sync.RWMutex // guards known
	known    spellings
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
	list := c.Categories
	x.known.own.reserve(list, len(list)-len(x.words))
	for i := len(x.words); i < len(list); i++ {
		if schemas.IsPlaceholder(list[i]) {
			continue
		}
		if x.spelling.folds { // the first category wins if several differ only in case
			if folded := schemas.FoldedIn(s, list[i]); x.known.find(list, folded) < 0 {
				x.known.add(list, i, folded)
			}
		}
		x.known.add(list, i, schemas.Composed(list[i]))
	}
	x.words = list
}

// find returns the position of a text in a version of the list, or -1.
func (x *index) find(list []string, text string) int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.known.find(list, text)
}
