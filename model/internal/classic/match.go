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

// Match returns the place of each of the column's categories among a model's keys; -1 for none.
// The spelling decides. Without that, a category gets the only key that equals it as a node reads
// texts, or else the only one that is the same number or boolean. So several categories may
// share a key.
func (c Column) Match(keys []string) []int {
	const several = -1
	found, open := slices.Repeat([]int{-1}, len(c.Categories)), make([]int, len(c.Categories))
	for i := range open {
		open[i] = i
	}
	for _, form := range []func(string) string{func(s string) string { return s }, tidy, byValue} {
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

func tidy(text string) string { return schemas.Composed(strings.TrimSpace(text)) }

var (
	wholeNumber = regexp.MustCompile(`^(?:\+|(-))?0*(\d+)(?:\.0*)?$`)
	anyNumber   = regexp.MustCompile(`^[-+.\deE]+$`)
)

// byValue spells all forms of a number alike, and Python's True and False as JSON does. Whole
// numbers keep digits that a float64 would lose.
func byValue(text string) string {
	text = tidy(text)
	if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
		return strings.ToLower(text)
	}
	if parts := wholeNumber.FindStringSubmatch(text); parts != nil {
		return parts[1] + parts[2]
	}
	if x := numberOf(text); anyNumber.MatchString(text) && !math.IsNaN(x) {
		return strconv.FormatFloat(x, 'f', -1, 64)
	}
	return text
}

// sharesKeys reports whether several categories have one key.
func sharesKeys(found []int) bool {
	keys := slices.DeleteFunc(slices.Sorted(slices.Values(found)), func(at int) bool { return at < 0 })
	return len(slices.Compact(keys)) < len(keys)
}

// noteKeys notes the keys of an encoder and the categories that have no partner.
func (r *reader) noteKeys(f feature, texts []string, numbers []float64) {
	if f.text {
		r.noteWords(f, texts)
	} else {
		r.noteNumbers(f, numbers)
	}
}

func (r *reader) noteWords(f feature, keys []string) {
	if len(keys) > 1 || f.fill != "" { // an imputer asks for one word
		found, _ := f.placesOfWords(keys, r.columns[f.at]) // the encoder reports the error
		r.note(r.columns[f.at], keys, found, func(key string) bool {
			return slices.Contains(gapWords, key)
		})
	}
}

// noteNumbers leaves out numbers that are places in the schema's list.
func (r *reader) noteNumbers(f feature, keys []float64) {
	c := r.columns[f.at]
	if len(keys) < 2 || c.Numbers == nil && !namesCategories(keys, f, c) {
		return
	}
	var names []string
	for _, key := range keys {
		names = append(names, strconv.FormatFloat(key, 'f', -1, 64))
	}
	r.note(c, names, f.placesOfNumbers(keys, c), func(key string) bool { return key == "NaN" })
}

// note keeps a column's first finding. found has the key of each category, and then that of a gap.
func (r *reader) note(c Column, keys []string, found []int, isGap func(string) bool) {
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
