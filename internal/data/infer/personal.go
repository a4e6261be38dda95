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
	maxInspected  = 300 // distinct values by which a column is checked
	fewWords      = 12  // up to this many capitalised words are classes, such as Second Class
	sentenceRunes = 80  // from this mean size, values are texts even if they contain addresses
)

// personalValues says what personal values the column evidently holds; empty if none.
func (p *profile) personalValues() string {
	values := p.distinct(maxInspected)
	if p.runes >= sentenceRunes*p.values {
		return ""
	}
	counts, commonest := map[string]int{}, ""
	for _, value := range values {
		if what := p.personalValue(value); what != "" {
			if counts[what]++; counts[what] > counts[commonest] {
				commonest = what
			}
		}
	}
	if 2*counts[commonest] > len(values) {
		return commonest
	}
	// Many places and brands have a name in them, and many Chinese words begin like one.
	enough := .3
	if p.header.Thing() || p.unspaced > 0 {
		enough = .65
	}
	if !p.header.Item && shareOf(values, coltype.Named) >= enough {
		return "names"
	}
	return ""
}

// personalValue says what kind of personal value a word is; empty if none.
func (p *profile) personalValue(word string) string {
	if what := coltype.Personal(word); what != coltype.Phones || !p.header.Item {
		return what
	}
	return "" // a bar code
}

// namesPeople reports whether the column's name, or the prefix of its ids, says that it identifies
// people.
func (p *profile) namesPeople() bool {
	return p.header.Person || p.header.Contact || !p.header.Thing() &&
		shareOf(p.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Person }) > .5
}

// aboutPeople reports whether the column that says which node holds a row seems to name people, and
// not shops.
func (p *profile) aboutPeople() bool {
	return p.owner || p.header.Staff || p.namesPeople() || p.personalValues() != ""
}

// mayBePersonal reports whether the column's words could be names or keys of people, for all that
// its name says.
func (p *profile) mayBePersonal() bool {
	values := p.distinct(maxInspected)
	switch {
	case p.header.Thing():
		return false
	case shareOf(values, p.isOpaqueKey) > .5:
		return true
	case len(values) > fewIDs && (p.header.Empty || p.header.ID || 2*p.digits > p.values):
		return true
	case p.header.Empty && len(values) > fewWords && p.digits == 0:
		return shareOf(values, func(word string) bool { return len(word) > 3 }) > .5
	}
	return shareOf(values, coltype.LikeName) > .8 &&
		(len(values) > fewWords || p.header.Name || p.header.Empty)
}

// isOpaqueKey reports whether a word looks like a key that a program made. One of a few values that
// has many rows is a class all the same, unless the column's name says that it is somebody's.
func (p *profile) isOpaqueKey(word string) bool {
	const often = 20 // rows
	h := p.header
	class := len(p.words) <= fewWords && p.words[word] >= often && !h.Person && !h.Contact &&
		!h.Reference
	return !class && coltype.Opaque(word)
}

// listable reports whether a schema may show a word of a column that is not personal as a whole.
func (p *profile) listable(word string) bool {
	switch {
	case p.personalValue(word) != "", !p.header.Item && coltype.FullName(word):
		return false
	case p.header.Thing():
		return true
	}
	// Most Chinese words of two characters that begin like a name are none.
	return !p.isOpaqueKey(word) && !(coltype.Named(word) && utf8.RuneCountInString(word) > 2)
}

// minFrequency returns the number of rows below which a value may point to somebody.
func minFrequency(rows int) int {
	if rows < fewRows {
		return 0
	}
	return min(max(rows/100, 2), 5)
}

// hidePrivateValues takes the words that only one person has out of the categories, if some column
// says whose row it is. A regular customer's postcode is not rare in the file, but it points to
// them.
func (d *drafter) hidePrivateValues() {
	var who *profile
	for _, p := range d.columns {
		if p.personal != "" && !p.header.Staff && (who == nil || p.values > who.values) &&
			len(p.distinct(fewWords+1)) > fewWords {
			who = p
		}
	}
	if at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.owner }); at >= 0 {
		who = d.columns[at]
	}
	if who == nil {
		return
	}
	for _, p := range d.columns {
		if p.column.Kind != schemas.Category || p.ignored != "" {
			continue
		}
		first, rows, shared := map[string]string{}, map[string]int{}, map[string]bool{}
		for i, word := range p.sample {
			if person := who.sample[i]; person != "" && word != "" {
				first[word] = cmp.Or(first[word], person)
				rows[word]++
				shared[word] = shared[word] || first[word] != person
			}
		}
		p.private = map[string]bool{}
		for word := range first {
			// one row of a sample shows nothing
			p.private[word] = !shared[word] && (rows[word] > 1 || len(p.sample) == d.rows)
		}
		if !p.asCategory(d.rows) {
			p.asHashedID(d.rows)
			p.personal = "values that only one person has"
		}
	}
}

// longNumbers reports whether whole numbers have as many digits as phone, card and account numbers.
// Amounts of that size differ in length, or are round.
func (p *profile) longNumbers() bool {
	if !p.whole || p.header.Measure {
		return false
	}
	const phone, longest = 7, 10 // digits; longer numbers count as equally long
	numbers, lengths := sortedNumbers(p.sampled(schemas.Numeric)), [longest + 1]int{}
	for _, x := range numbers {
		if x > 0 && math.Mod(x, 100) != 0 {
			lengths[min(int(math.Log10(x))+1, longest)]++
		}
	}
	return 5*slices.Max(lengths[phone:]) > 4*len(numbers)
}

// isQuotable reports whether a comment may quote a word that stands among numbers.
func isQuotable(word string) bool {
	return len(word) <= 20 && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz ?-./") == "" &&
		!coltype.Named(word)
}

// nameIsValue reports whether the column's name is one of its personal values.
func (p *profile) nameIsValue() bool {
	return p.personal != "" && !p.header.Person && !p.header.Contact &&
		(coltype.Personal(p.name) == p.personal || p.personal == "names" && coltype.Named(p.name))
}
