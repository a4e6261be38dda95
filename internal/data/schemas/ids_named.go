package schemas

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"choir.example/internal/encoding/jsonvalue"
)

// Ids may be texts, such as u247 or SKU-12. Either the schema lists them, and the position is the
// number, or they are hashed to numbers.

// MaxNames is the largest number of ids that a schema may list.
const MaxNames = 1 << 16

// named reports whether the column's ids are texts.
func (c *Column) named() bool { return c.Kind == ID && (c.Hashed || len(c.Categories) > 0) }

// OwnerHashes is the usual max of a hashed owner. No model reads it, so it need not fit a float32.
// Among a million owners, two share a number with a chance of 1 in 2,000.
const OwnerHashes = 1e15

// wide reports whether the column is an owner that is hashed to so many numbers.
func (c *Column) wide() bool { return c.Hashed && c.Owner && c.Max == OwnerHashes }

// idOf returns the number of an id that is a text. The hash is 64-bit FNV-1a over the text,
// finished like a Tokeniser's. Two texts may get the same number, less often the more numbers there
// are.
func (c *Column) idOf(text string) (float64, error) {
	if !c.Hashed {
		i := c.listed(text)
		if i < 0 {
			return 0, &unseenError{why: fmt.Sprintf("%s is not one of its %d ids", Quoted(text),
				len(c.Categories)), instead: []float64{math.NaN()}, newID: true}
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

// listed returns the place of a text among the categories, or -1. 77.0 also finds 77.
func (c *Column) listed(text string) int {
	i := indexOf(c.Categories, text)
	if i < 0 && !plainText(text) {
		i = slices.IndexFunc(c.Categories, func(word string) bool { return sameWord(word, text) })
	}
	if i < 0 {
		if whole, ok := withoutPoint(text); ok {
			return slices.Index(c.Categories, whole)
		}
	}
	return i
}

// indexOf is slices.Index. The codes of a catalogue are equally long and begin alike, so comparing
// their last bytes first saves most of the time.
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
		return fmt.Errorf("ids are hashed or listed, not both")
	case c.Hashed:
		return nil
	case len(c.Categories) > MaxNames || c.Min != 1 || int(c.Max) != len(c.Categories):
		return fmt.Errorf("%d ids are listed for the numbers %v to %v, want 1 to as many, at most %d",
			len(c.Categories), c.Min, c.Max, MaxNames)
	}
	return c.checkWords()
}

// checkWords returns an error for words that no field of a file can equal, and for duplicates.
func (c *Column) checkWords() error {
	if sorted := slices.Sorted(slices.Values(c.Categories)); len(slices.Compact(sorted)) != len(c.Categories) {
		return fmt.Errorf("categories are not distinct")
	}
	if i := slices.IndexFunc(c.Categories, func(v string) bool { return !Readable(v) }); i >= 0 {
		return fmt.Errorf("category %d: %q is empty or padded", i+1, c.Categories[i])
	}
	return nil
}

// numbered replaces the names in histories by their numbers, if column c is a history of ids that
// are texts. Otherwise it returns v. For unseen see ReadInputs.
func (s *Schema) numbered(c *Column, v *Values, unseen Unseen) (*Values, error) {
	if !c.gathered() || !s.Columns[s.column(c.Of)].named() {
		return v, nil
	}
	of, out := &s.Columns[s.column(c.Of)], &Values{}
	for k := range v.Len() {
		if v.Mixed != nil && jsonvalue.MayBeRounded(v.Mixed[k]) ||
			v.Numbers != nil && jsonvalue.IsInexactInteger(v.Numbers[k]) {
			return nil, fmt.Errorf("row %d: input %s: an id %w", k+1, c.Name, errRounded)
		}
		names, err := v.names(k, of)
		if err != nil {
			return nil, fmt.Errorf("row %d: input %s: %w", k+1, c.Name, err)
		}
		var ids []any
		for _, name := range names {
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
		out.Mixed = append(out.Mixed, ids)
	}
	return out, nil
}

// names returns the names of a column's ids in value k; see namesIn.
func (v *Values) names(k int, of *Column) ([]string, error) {
	var value any = v.text(k)
	if v.Mixed != nil && v.Mixed[k] != nil {
		value = v.Mixed[k]
	}
	return namesIn(value, func(text string) phrases {
		return of.phrases(func(name string) bool { return strings.Contains(text, name) })
	})
}

// HashOwner returns the value of an id in a hashed owner column with the range 1 to OwnerHashes. It
// is NaN for an empty id.
func HashOwner(id string) float64 {
	var value [1]float64
	column := Column{Kind: ID, Hashed: true, Owner: true, Min: 1, Max: OwnerHashes}
	_ = FromText(&column, id, value[:]) // every text has a hash
	return value[0]
}
