package classic

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
)

// Match matches the column's categories to an encoder's keys. It returns one key index per
// category, or -1 if no key matches. It tries these rules in order:
//
//   - the key equals the category
//   - exactly one key equals the category after trimming spaces and Unicode normalisation
//   - exactly one key denotes the same number or boolean
//
// Several categories may therefore match the same key.
func (c Column) Match(keys []string) []int {
	const several = -1
	found, open := slices.Repeat([]int{-1}, len(c.Categories)), make([]int, len(c.Categories))
	for i := range open {
		open[i] = i
	}
	for _, form := range []func(string) string{func(s string) string {
		return s
	}, normaliseName, canonicalValue} {
		places := map[string]int{}
		for at, key := range keys {
			name := form(key)
			if other, taken := places[name]; taken && (other == several || keys[other] != key) {
				at = several
			}
			places[name] = at
		}
		open = slices.DeleteFunc(open, func(i int) bool {
			at, known := places[form(c.Categories[i])]
			if known {
				found[i] = at
			}
			return known
		})
		if len(open) == 0 {
			break
		}
	}
	return found
}

func normaliseName(text string) string { return schemas.Composed(strings.TrimSpace(text)) }

var (
	wholeNumber = regexp.MustCompile(`^(?:\+|(-))?0*(\d+)(?:\.0*)?$`)
	anyNumber   = regexp.MustCompile(`^[-+.\deE]+$`)
)

// canonicalValue returns one spelling for all representations of a number, and converts Python's
// True and False to lower case. Integers are handled as text, so they keep digits that a float64
// would lose.
func canonicalValue(text string) string {
	text = normaliseName(text)
	if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
		return strings.ToLower(text)
	}
	if parts := wholeNumber.FindStringSubmatch(text); parts != nil {
		return parts[1] + parts[2]
	}
	if x := parseCategory(text); anyNumber.MatchString(text) && !math.IsNaN(x) {
		return strconv.FormatFloat(x, 'f', -1, 64)
	}
	return text
}

// hasDuplicateKeys reports whether several categories matched the same key.
func hasDuplicateKeys(found []int) bool {
	keys := slices.DeleteFunc(slices.Sorted(slices.Values(found)), func(at int) bool { return at < 0 })
	return len(slices.Compact(keys)) < len(keys)
}

// recordUnmatchedKeys records the encoder keys that match no category, and the categories that
// match no key.
func (r *graphReader) recordUnmatchedKeys(f feature, texts []string, numbers []float64) {
	if f.text {
		r.recordUnmatchedStrings(f, texts)
	} else {
		r.recordUnmatchedNumbers(f, numbers)
	}
}

func (r *graphReader) recordUnmatchedStrings(f feature, keys []string) {
	// Skip an encoder that only fills in missing values. Its single lookup key is the marker for a
	// missing value, and is not expected to match a category.
	if len(keys) > 1 || f.fill != "" {
		// The error is ignored here, because it is reported when the encoder itself is imported.
		found, _ := f.stringKeyIndices(keys, r.columns[f.column])
		r.recordUnmatched(r.columns[f.column], keys, found, func(key string) bool {
			return slices.Contains(missingTokens, key)
		})
	}
}

// recordUnmatchedNumbers records mismatches between a column's categories and an encoder's numeric
// lookup keys (see recordUnmatched). It does nothing if the keys are merely indices into the
// schema's list of categories.
func (r *graphReader) recordUnmatchedNumbers(f feature, keys []float64) {
	c := r.columns[f.column]
	if len(keys) < 2 || c.Numbers == nil && !keysAreCategories(keys, f, c) {
		return
	}
	var names []string
	for _, key := range keys {
		names = append(names, strconv.FormatFloat(key, 'f', -1, 64))
	}
	r.recordUnmatched(c, names, f.numberKeyIndices(keys, c),
		func(key string) bool { return key == "NaN" })
}

// recordUnmatched records an encoder's lookup keys that match no category of a column, and the
// categories that match no key. It does nothing if mismatches have already been recorded for the
// column.
//
// found[i] is the index of the key that matches category i. The last element of `found` is the
// index of the key for missing values.
func (r *graphReader) recordUnmatched(
	c Column, keys []string, found []int, isGap func(string) bool,
) {
	u, used := modelimport.UnmatchedCategories{Column: c.Name}, make([]bool, len(keys))
	for i, key := range found {
		if key >= 0 {
			used[key] = true
		} else if i < len(c.Categories) {
			u.Schema = append(u.Schema, c.Categories[i])
		}
	}
	for i, key := range keys {
		if !used[i] && !isGap(key) {
			u.Model = append(u.Model, key)
		}
	}
	same := func(other modelimport.UnmatchedCategories) bool { return other.Column == c.Name }
	if len(u.Model)+len(u.Schema) > 0 && !slices.ContainsFunc(r.unmatched, same) {
		r.unmatched = append(r.unmatched, u)
	}
}
