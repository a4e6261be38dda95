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
	maxInspected = 300 // number of distinct values inspected per column
	// A column with at most this many distinct values is assumed to hold classes, even if values
	// such as "Second Class" look like people's names.
	fewWords = 12
	// A column is treated as free text if its values average at least this many characters. Such a
	// column is not classified as personal data, even if it contains addresses.
	sentenceRunes = 80
)

// personalValues returns the kind of personal data that the column clearly contains, or "" if its
// values do not look personal.
func (p *profile) personalValues() string {
	values := p.distinct(maxInspected)
	if p.runes >= sentenceRunes*p.values {
		return ""
	}
	counts, commonest := map[string]int{}, ""
	for _, value := range values {
		// The number of an invoice can have the form of a phone number. It is never listed anyway.
		what := p.personalValue(value)
		if what != "" && (what != coltype.Phones || !p.header.Reference) {
			if counts[what]++; counts[what] > counts[commonest] {
				commonest = what
			}
		}
	}
	if 2*counts[commonest] > len(values) {
		return commonest
	}
	// `enough` is the fraction of values that must look like names for the column to be classified
	// as people's names. It is higher for columns that may hold places, brands or Chinese words,
	// because such values often resemble names.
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
	return "" // In a product column, a value that looks like a phone number is a barcode.
}

// namesPeople reports whether the column's name, or the prefix of its ids, suggests that it
// identifies people.
func (p *profile) namesPeople() bool {
	return p.header.Person || p.header.Contact || !p.header.Thing() &&
		shareOf(p.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Person }) > .5
}

// aboutPeople reports whether the column seems to identify people rather than shops. It is called
// for the column that assigns rows to nodes.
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

// isOpaqueKey reports whether `word` looks like a machine-generated id. A frequent word in a column
// with few distinct values is normally assumed to be a class name, not an id. This assumption is
// not made if the column's name suggests people, contact details or transactions.
func (p *profile) isOpaqueKey(word string) bool {
	const often = 20 // A value must occur in at least this many rows to count as a class.
	h := p.header
	class := len(p.words) <= fewWords && p.words[word] >= often && !h.Person && !h.Contact &&
		!h.Reference
	return !class && coltype.Opaque(word)
}

// looksImpersonal reports whether a value does not look like personal data. The caller must check
// separately that the column as a whole is not personal.
func (p *profile) looksImpersonal(word string) bool {
	switch {
	case p.personalValue(word) != "", !p.vouched && !p.header.Item && coltype.FullName(word):
		return false
	case p.header.Thing(), p.vouched:
		return true
	}
	// Reject machine-generated ids and people's names. A two-character value is not treated as a
	// name, because many ordinary two-character Chinese words start with a surname.
	return !p.isOpaqueKey(word) && !(coltype.Named(word) && utf8.RuneCountInString(word) > 2)
}

// minFrequency returns the minimum number of rows that a value needs to be a useful category.
func minFrequency(rows int) int {
	if rows < fewRows {
		return 0
	}
	return min(max(rows/100, 2), 5)
}

const unsharedValues = "values that each belong to a single person"

// hashUnsharedColumns treats a column as personal data if many of its rows have a category of only
// one person. For example, regular customers' postcodes are frequent, but still identify them.
func (d *drafter) hashUnsharedColumns() {
	for _, p := range d.columns {
		if p.personal != "" && !p.header.Staff && (d.person == nil || p.values > d.person.values) &&
			len(p.distinct(fewWords+1)) > fewWords {
			d.person = p
		}
	}
	if d.person = cmp.Or(d.givenOwner(), d.person); d.person == nil && d.groupColumn() == nil {
		return
	}
	lists := slices.DeleteFunc(slices.Clone(d.columns), func(p *profile) bool {
		return p.column.Kind != schemas.Category || p.ignored != "" || p.public || p.event != 0
	})
	counter := d.countSupport(d.person, lists)
	for _, p := range lists {
		unshared := 0
		for word, n := range p.words {
			if counter.count(p, word) == 1 {
				unshared += n
			}
		}
		if float64(p.values-unshared) < minCoverage*float64(p.values) {
			p.asHashedID(d.rows)
			p.personal, p.unlisted = unsharedValues, p.kind == schemas.Category
		}
	}
}

// longNumbers reports whether an integer column looks like phone, card or account numbers. It does
// if most values have the same number of digits, and at least 7 of them. In contrast, large
// quantities or prices tend to vary in length or to be round numbers.
func (p *profile) longNumbers() bool {
	if !p.whole || p.header.Measure {
		return false
	}
	// `phone` is the minimum number of digits in a phone number. Numbers with more than `longest`
	// digits are counted as having `longest` digits.
	const phone, longest = 7, 10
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
