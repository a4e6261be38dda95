package schemas

import (
	"fmt"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"

	"choir.example/internal/encoding/jsonvalue"
)

// Ids may be strings, such as u247 or SKU-12. They are converted to numbers either by their
// position in the schema's list or by hashing.

// MaxNames is the maximum number of ids that a column may list, except for a table's items.
const MaxNames = 1 << 16

// MaxListed returns the number of ids that column c of s may list. A growing table of events or
// purchases lists every item in its rows. A job's schema never grows, so it has at most MaxNames.
func MaxListed(s *Schema, c *Column) int {
	if c.Name == s.Label && growsItems(s) {
		return MaxID
	}
	return MaxNames
}

func growsItems(s *Schema) bool { return s.Grow && PurchaseHistory(s) != nil }

// ListsAllItems reports whether s, which may be nil, is the schema of a growing table of events or
// purchases whose items have names.
func ListsAllItems(s *Schema) bool {
	return s != nil && growsItems(s) && len(s.LabelColumn().Categories) > 0
}

// HoldsItems reports whether c is the label of s, or a history of it.
func HoldsItems(s *Schema, c *Column) bool {
	return c.Name == s.Label || c.gathered() && c.Of == s.Label
}

// StartsWith reports whether a list begins with the given entries. It takes constant time if the
// list was made by appending to them in place.
func StartsWith(list, entries []string) bool {
	n := len(entries)
	return n <= len(list) && (n == 0 || &list[0] == &entries[0] || slices.Equal(list[:n], entries))
}

// named reports whether the column's ids are strings, either listed or hashed.
func (c *Column) named() bool { return c.Kind == ID && (c.Hashed || len(c.Categories) > 0) }

// OwnerHashes is the default upper limit (Column.Max) of the hashes in an owner column. Models do
// not read owner columns, so the hashes need not fit in a float32. With a million owners, the
// probability of any collision is 1 in 2,000.
const OwnerHashes = 1e15

// wide reports whether the column holds hashed owner ids and uses the full hash range, up to
// OwnerHashes.
func (c *Column) wide() bool { return c.Hashed && c.Owner && c.Max == OwnerHashes }

// idOf returns the number that encodes a string id: its position in the list, or its hash. The hash
// is 64-bit FNV-1a of the string, with the same finaliser as in Tokeniser. Hashes can collide; a
// larger range makes that less likely.
func (c *Column) idOf(text string) (float64, error) {
	if !c.Hashed {
		i := c.listed(text)
		if i < 0 {
			return 0, c.notListed(text)
		}
		return float64(i + 1), nil
	}
	h := uint64(fnvOffset)
	for i := range len(text) {
		h = hashByte(h, text[i])
	}
	high, _ := bits.Mul64(mix(h), uint64(c.Max-c.Min)+1)
	return c.Min + float64(high), nil
}

func (c *Column) notListed(text string) error {
	return &unseenError{why: fmt.Sprintf("%s is not one of the column's %d ids", Quoted(text),
		len(c.Categories)), instead: []float64{math.NaN()}, newID: true}
}

// listed returns the index of text in the column's categories, or -1. A text that is not listed
// also matches its FoldedWord.
func (c *Column) listed(text string) int {
	i := indexOf(c.Categories, text)
	if i < 0 && !plainText(text) {
		i = slices.IndexFunc(c.Categories, func(word string) bool { return sameWord(word, text) })
	}
	if i < 0 {
		if folded := FoldedWord(c, text); folded != text {
			return slices.Index(c.Categories, folded)
		}
	}
	return i
}

// indexOf is like slices.Index but faster for ids such as product codes. Such ids usually have the
// same length and prefix, so indexOf compares the last byte first.
func indexOf(words []string, text string) int {
	last := len(text) - 1
	for i, word := range words {
		if len(word) == len(text) && (last < 0 || word[last] == text[last] && word == text) {
			return i
		}
	}
	return -1
}

func (c *Column) validateNamed() error {
	switch {
	case !c.named():
		return nil
	case c.Hashed && len(c.Categories) > 0:
		return fmt.Errorf("an id column cannot have both hashed and categories")
	case c.Hashed:
		return nil
	case c.Min != 1 || int(c.Max) != len(c.Categories):
		return fmt.Errorf("the column lists %d ids but has the range %v to %v; min must be 1, and max "+
			"must equal the number of listed ids", len(c.Categories), c.Min, c.Max)
	}
	return nil
}

// checkListedIDs checks the list of column k, apart from the ids that `valid` lists. That schema
// may be nil.
func (s *Schema) checkListedIDs(k int, valid *Schema) error {
	c := s.Columns[k]
	if c.Kind != ID {
		return nil
	}
	if limit := MaxListed(s, &c); len(c.Categories) > limit {
		return fmt.Errorf("the column lists %d ids, but the maximum is %d; only the items of a table "+
			"with grow: true can be more", len(c.Categories), limit)
	}
	if valid != nil {
		c.Categories = c.Categories[len(valid.Columns[k].Categories):]
	}
	return c.checkWords()
}

// checkWords returns an error if a category is listed twice, or if it could never match a value in
// a file (see Readable).
func (c *Column) checkWords() error {
	if hasDuplicates(c.Categories) {
		return fmt.Errorf("the categories contain duplicates")
	}
	if i := slices.IndexFunc(c.Categories, func(v string) bool { return !Readable(v) }); i >= 0 {
		return fmt.Errorf("category %d: %q is empty or has leading or trailing spaces",
			i+1, c.Categories[i])
	}
	return nil
}

// hasDuplicates uses a hash table with linear probing. On a long list of ids, sorting or a map
// would take ten times as long.
func hasDuplicates(words []string) bool {
	seed, slots := maphash.MakeSeed(), make([]int32, 2<<bits.Len(uint(len(words))))
	mask := uint64(len(slots) - 1)
	for i, word := range words {
		at := maphash.String(seed, word) & mask
		for ; slots[at] != 0; at = (at + 1) & mask {
			if words[slots[at]-1] == word {
				return true
			}
		}
		slots[at] = int32(i + 1)
	}
	return false
}

// numbered converts the string ids in a history column to the numbers that encode them. (A history
// column lists ids from earlier rows.) It returns v unchanged if c is not a history column with
// string ids. Unknown ids are passed to the `unseen` callback; see ReadInputs.
func (s *Schema) numbered(c *Column, v *Values, unseen Unseen) (*Values, error) {
	if !c.gathered() || !s.Columns[s.column(c.Of)].named() {
		return v, nil
	}
	of, out := itemFinder{label: &s.Columns[s.column(c.Of)]}, &Values{}
	for k := range v.Len() {
		if v.Mixed != nil && jsonvalue.MayBeRounded(v.Mixed[k]) ||
			v.Numbers != nil && jsonvalue.IsInexactInteger(v.Numbers[k]) {
			return nil, fmt.Errorf("row %d: input %s: an id %w", k+1, c.Name, errRounded)
		}
		names, err := namesIn(ListIn(v, k), of.phrasesIn)
		if err != nil {
			return nil, fmt.Errorf("row %d: input %s: %w", k+1, c.Name, err)
		}
		var ids []any
		for _, name := range names {
			if FoldsIDs(s, of.label) {
				name = FoldedID(name)
			}
			id, err := of.idOf(name)
			switch {
			case err == nil:
				ids = append(ids, id)
			case unseen == nil:
				return nil, fmt.Errorf("row %d: input %s: %w", k+1, c.Name, err)
			default:
				unseen(c.Name, k, err.Error(), c.taken(nil))
			}
		}
		out.Mixed = append(out.Mixed, slices.Clone(ids[max(len(ids)-c.Length, 0):]))
	}
	return out, nil
}

// HashOwner returns the value that a hashed owner column stores for an id. The result is between 1
// and [OwnerHashes], or NaN if the id is empty.
func HashOwner(id string) float64 {
	var value [1]float64
	column := Column{Kind: ID, Hashed: true, Owner: true, Min: 1, Max: OwnerHashes}
	_ = FromText(&column, id, value[:]) // hashing cannot fail
	return value[0]
}
