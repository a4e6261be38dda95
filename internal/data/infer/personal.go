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

// A schema is sent to every node and coordinator, so a draft must not list values that may identify
// a person. Columns that are clearly personal are ignored, and columns that may be personal are
// hashed.

const (
	maxInspected  = 300 // number of distinct values inspected per column
	fewWords      = 12  // maximum number of name-like values ("Second Class") that count as classes
	sentenceRunes = 80  // values of this mean length are free text, even if they contain addresses
)

// personalValues returns the kind of personal data that the column's values clearly are, or "" if
// they do not look personal.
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
	// Use a higher threshold where false positives are likely: many places and brands contain a
	// person's name, and many Chinese words start like a name.
	enough := .3
	if p.header.Thing() || p.unspaced > 0 {
		enough = .65
	}
	if !p.header.Item && shareOf(values, coltype.Named) >= enough {
		return "names"
	}
	return ""
}

// personalValue returns the kind of personal data that word contains, or "" if it contains none.
func (p *profile) personalValue(word string) string {
	if what := coltype.Personal(word); what != coltype.Phones || !p.header.Item {
		return what
	}
	return "" // in a product column, this is a barcode
}

// namesPeople reports whether the column's name, or the prefix of its ids, suggests that it
// identifies people.
func (p *profile) namesPeople() bool {
	return p.header.Person || p.header.Contact || !p.header.Thing() &&
		shareOf(p.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Person }) > .5
}

// aboutPeople reports whether the column, which assigns rows to nodes, seems to identify people
// rather than shops.
func (p *profile) aboutPeople() bool {
	return p.owner || p.header.Staff || p.namesPeople() || p.personalValues() != ""
}

// mayBePersonal reports whether the column's values could be people's names or ids, and the
// column's name does not rule that out.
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

// isOpaqueKey reports whether word looks like a machine-generated id. A frequent value in a column
// with few distinct values counts as a class instead, unless the column's name suggests a person,
// contact details or a transaction.
func (p *profile) isOpaqueKey(word string) bool {
	const often = 20 // minimum number of rows for a class
	h := p.header
	class := len(p.words) <= fewWords && p.words[word] >= often && !h.Person && !h.Contact &&
		!h.Reference
	return !class && coltype.Opaque(word)
}

// listable reports whether the schema may list word. It is for checking individual values of a
// column that is not personal as a whole.
func (p *profile) listable(word string) bool {
	switch {
	case p.personalValue(word) != "", !p.header.Item && coltype.FullName(word):
		return false
	case p.header.Thing():
		return true
	}
	// Most two-character Chinese words that start like a name are not names.
	return !p.isOpaqueKey(word) && !(coltype.Named(word) && utf8.RuneCountInString(word) > 2)
}

// minFrequency returns the minimum number of rows that a value needs to be listed. A rarer value
// could identify a person.
func minFrequency(rows int) int {
	if rows < fewRows {
		return 0
	}
	return min(max(rows/100, 2), 5)
}

// hidePrivateValues removes the categories that occur for only one person, if some column
// identifies the person of each row. For example, a regular customer's postcode is frequent in the
// file but still identifies that customer.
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
			// If the sample is not the whole file, a value that occurs once in it may also belong
			// to other people in the remaining rows.
			p.private[word] = !shared[word] && (rows[word] > 1 || len(p.sample) == d.rows)
		}
		if !p.asCategory(d.rows) {
			p.asHashedID(d.rows)
			p.personal = "values that each belong to a single person"
		}
	}
}

// longNumbers reports whether an integer column looks like phone, card or account numbers: most
// values have the same length of at least 7 digits. Real amounts of that size vary in length or are
// round numbers.
func (p *profile) longNumbers() bool {
	if !p.whole || p.header.Measure {
		return false
	}
	const phone, longest = 7, 10 // in digits; longer numbers are counted as 10 digits long
	numbers, lengths := sortedNumbers(p.sampled(schemas.Numeric)), [longest + 1]int{}
	for _, x := range numbers {
		if x > 0 && math.Mod(x, 100) != 0 {
			lengths[min(int(math.Log10(x))+1, longest)]++
		}
	}
	return 5*slices.Max(lengths[phone:]) > 4*len(numbers)
}

// isQuotable reports whether a non-numeric value from a mostly numeric column is safe to quote in
// the draft's comments.
func isQuotable(word string) bool {
	return len(word) <= 20 && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz ?-./") == "" &&
		!coltype.Named(word)
}

// nameIsValue reports whether the column's name itself looks like one of the column's personal
// values, such as an e-mail address. That suggests that the file has no header.
func (p *profile) nameIsValue() bool {
	return p.personal != "" && !p.header.Person && !p.header.Contact &&
		(coltype.Personal(p.name) == p.personal || p.personal == "names" && coltype.Named(p.name))
}
