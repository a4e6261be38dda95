package infer

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// A schema reaches every node and coordinator, so a draft lists no value that may be about one
// person. What certainly is gets ignored; what may be gets hashed.

const (
	judged        = 300 // distinct values by which a column is judged
	fewWords      = 12  // up to this many capitalised words are classes, such as Second Class
	sentenceRunes = 80  // from this mean size, values are texts even if they contain addresses
)

// personalValues says what personal values the column evidently holds; empty if none.
func (o *observed) personalValues() string {
	values := o.distinct(judged)
	if o.runes >= sentenceRunes*o.values {
		return ""
	}
	counts, most := map[string]int{}, ""
	for _, value := range values {
		if what := o.personalValue(value); what != "" {
			if counts[what]++; counts[what] > counts[most] {
				most = what
			}
		}
	}
	if 2*counts[most] > len(values) {
		return most
	}
	// Many places and brands have a name in them, and many Chinese words begin like one.
	enough := .3
	if o.header.Thing() || o.unspaced > 0 {
		enough = .65
	}
	if !o.header.Item && shareOf(values, coltype.Named) >= enough {
		return "names"
	}
	return ""
}

// personalValue says what kind of personal value a word is; empty if none.
func (o *observed) personalValue(word string) string {
	if what := coltype.Personal(word); what != coltype.Phones || !o.header.Item {
		return what
	}
	return "" // a bar code
}

// saysWho reports whether the column's name, or the prefix of its ids, says that it identifies
// people.
func (o *observed) saysWho() bool {
	return o.header.Person || o.header.Contact || !o.header.Thing() &&
		shareOf(o.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Person }) > .5
}

// aboutPeople reports whether the column that says which node holds a row seems to name people, and
// not shops.
func (o *observed) aboutPeople() bool {
	return o.owner || o.header.Staff || o.saysWho() || o.personalValues() != ""
}

// suspect reports whether the column's words could be names or keys of people, for all that its
// name says.
func (o *observed) suspect() bool {
	values := o.distinct(judged)
	switch {
	case o.header.Thing():
		return false
	case shareOf(values, o.key) > .5:
		return true
	case len(values) > fewIDs && (o.header.Empty || o.header.ID || 2*o.digits > o.values):
		return true
	case o.header.Empty && len(values) > fewWords && o.digits == 0:
		return shareOf(values, func(word string) bool { return len(word) > 3 }) > .5
	}
	return shareOf(values, coltype.LikeName) > .8 &&
		(len(values) > fewWords || o.header.Name || o.header.Empty)
}

// key reports whether a word looks like a key that a program made. One of a few values that has
// many rows is a class all the same, unless the column's name says that it is somebody's.
func (o *observed) key(word string) bool {
	const often = 20 // rows
	h := o.header
	class := len(o.words) <= fewWords && o.words[word] >= often && !h.Person && !h.Contact &&
		!h.Reference
	return !class && coltype.Opaque(word)
}

// listable reports whether a schema may show a word of a column that is not personal as a whole.
func (o *observed) listable(word string) bool {
	switch {
	case o.personalValue(word) != "", !o.header.Item && coltype.FullName(word):
		return false
	case o.header.Thing():
		return true
	}
	// Most Chinese words of two characters that begin like a name are none.
	return !o.key(word) && !(coltype.Named(word) && utf8.RuneCountInString(word) > 2)
}

// rare returns the number of rows below which a value may point to somebody.
func rare(rows int) int {
	if rows < fewRows {
		return 0
	}
	return min(max(rows/100, 2), 5)
}

// protectPeople takes the words that only one person has out of the categories, if some column says
// whose row it is. A regular customer's postcode is not rare in the file, but it points to them.
func (d *drafting) protectPeople() {
	var who *observed
	for _, o := range d.columns {
		if o.personal != "" && !o.header.Staff && (who == nil || o.values > who.values) &&
			len(o.distinct(fewWords+1)) > fewWords {
			who = o
		}
	}
	if at := slices.IndexFunc(d.columns, func(o *observed) bool { return o.owner }); at >= 0 {
		who = d.columns[at]
	}
	if who == nil {
		return
	}
	for _, o := range d.columns {
		if o.column.Kind != schemas.Category || o.ignored != "" {
			continue
		}
		first, rows, shared := map[string]string{}, map[string]int{}, map[string]bool{}
		for i, word := range o.sample {
			if person := who.sample[i]; person != "" && word != "" {
				first[word] = cmp.Or(first[word], person)
				rows[word]++
				shared[word] = shared[word] || first[word] != person
			}
		}
		o.private = map[string]bool{}
		for word := range first {
			// one row of a sample shows nothing
			o.private[word] = !shared[word] && (rows[word] > 1 || len(o.sample) == d.rows)
		}
		if !o.list(d.rows) {
			o.identify(d.rows)
			o.personal = "values that only one person has"
		}
	}
}

// longNumbers reports whether whole numbers have as many digits as phone, card and account numbers.
// Amounts of that size differ in length, or are round.
func (o *observed) longNumbers() bool {
	if !o.whole || o.header.Measure {
		return false
	}
	const phone, longest = 7, 10 // digits; longer numbers count as equally long
	numbers, lengths := sortedNumbers(o.sampled(schemas.Numeric)), [longest + 1]int{}
	for _, x := range numbers {
		if x > 0 && math.Mod(x, 100) != 0 {
			lengths[min(int(math.Log10(x))+1, longest)]++
		}
	}
	return 5*slices.Max(lengths[phone:]) > 4*len(numbers)
}

// harmless reports whether a comment may quote a word that stands among numbers.
func harmless(word string) bool {
	return len(word) <= 20 && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz ?-./") == "" &&
		!coltype.Named(word)
}

// headless reports whether the column's name is one of its personal values.
func (o *observed) headless() bool {
	return o.personal != "" && !o.header.Person && !o.header.Contact &&
		(coltype.Personal(o.name) == o.personal || o.personal == "names" && coltype.Named(o.name))
}
