// Package coltype guesses what a column contains from the words in its name, in several languages,
// and from the format of its values. Package infer uses it to keep personal data out of draft
// schemas, and to distinguish categorical codes from quantities.
//
//	coltype.Of("CustomerID").Person          // true
//	coltype.Personal("anna@example.com")     // "e-mail addresses"
//
// The results are heuristic. In unclear cases, a value is classified as personal.
package coltype

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Header describes what a column's name suggests about its contents. All fields are false for an
// unrecognised name.
type Header struct {
	Person    bool // identifies a person: customer_id, Billing Name
	Staff     bool // the person is an employee or seller, not a customer
	Contact   bool // holds contact or identity details: phone, date of birth
	Reference bool // identifies an order, a payment or a visit
	Visit     bool // the reference is to a visit
	Item      bool // identifies a product
	Code      bool // identifies a category or another entity: store, TrafficType
	Cycle     bool // holds a cyclic time component, such as the hour
	Measure   bool // holds a count or a measurement
	Time      bool // holds a date or time
	Outcome   bool // is a typical prediction target: label, churn
	ID        bool // the name ends in a word such as "id" or "number"
	Class     bool // the name ends in a word such as "type" or "category"
	Name      bool // the name ends in the word "name"
	Empty     bool // the name is a meaningless placeholder: c3, column_7
}

// Thing reports whether the name suggests that the column describes something other than a person.
func (h Header) Thing() bool { return h.Item || h.Code || h.Cycle || h.Measure || h.Outcome }

// Of classifies a column by its name.
func Of(name string) Header {
	words := split(name)
	if len(words) == 0 {
		return Header{Empty: true}
	}
	last := words[len(words)-1]
	h := Header{Name: in(naming, last), Class: in(classes, last), Time: anyIn(times, words),
		ID: in(identifying, last) || words[0] == "id"}
	// The subject is the name without generic words: "customer" in "billing customer id".
	subject := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
		return in(identifying, w) || in(naming, w) || in(fillers, w)
	})
	if len(subject) == 0 {
		h.Person, h.Reference = anyIn(naming, words), in(references, last)
		h.Code = !h.Person && in(codes, last)
		return h
	}
	head := subject[len(subject)-1]
	if strings.HasSuffix(name, "#") { // an id in "Order #", but a count in "Qty #"
		h.ID = h.ID || in(events, head) || in(payments, head) || in(persons, head)
	}
	h.Outcome = len(subject) == 1 && in(outcomes, head) && !h.ID
	h.Empty = len(subject) == 1 && !h.ID && !h.Outcome &&
		(in(placeholders, head) || len(head) == 1)
	counts := len(words) > 1 && in(counting, words[0]) && !h.ID
	if h.Measure = (counts || anyIn(measures, words)) && !h.ID && !h.Class; !h.Measure {
		h.about(subject, last)
	}
	return h
}

// about classifies what a column describes, such as a person, an order or a product, and stores the
// result in h. `subject` holds the words of the column's name, without generic words such as "id".
// The last word usually determines the result ("city" in "customer city"). In a few names the first
// word does, such as "tipo" (type) in "tipo cliente".
func (h *Header) about(subject []string, last string) {
	head := subject[len(subject)-1]
	switch {
	case in(contacts, head), in(contacts, subject[0]) && in(persons, head):
		h.Contact = true
	case in(classes, subject[0]) && len(subject) > 1:
		h.Code = true
	case in(persons, head), in(staff, head):
		h.Person, h.Staff = true, in(staff, head)
	case h.ID && in("card 卡", head) && in("member membership loyalty 会员", subject[0]):
		h.Person = true
	case in(events, head), h.ID && in(payments, head):
		h.Reference, h.Visit = true, in(visits, head)
	case in(items, head), head == "stock" && h.ID,
		len(subject) > 1 && in(items, subject[0]) && in(descriptions, head):
		h.Item = true
	case in(cycles, head):
		h.Cycle = true
	default:
		h.Code = in(classes, head) || in(codes, head) || in(codes, last)
	}
}

// Card reports whether a column's name mentions a card or an account, which a customer uses for many
// payments.
func Card(name string) bool { return anyIn("card cc konto karten 卡 银行卡", split(name)) }

// split returns the words of a name in lower case, without digits. It splits camelCase and
// compounds of known words, such as userid, Kundennummer and 用户编号.
func split(name string) (words []string) {
	var spaced strings.Builder
	runes := []rune(name)
	for i, r := range runes {
		if i > 0 && unicode.IsUpper(r) && (unicode.IsLower(runes[i-1]) ||
			i+2 < len(runes) && unicode.IsLower(runes[i+1])) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(r))
	}
	for _, word := range strings.FieldsFunc(spaced.String(),
		func(r rune) bool { return !unicode.IsLetter(r) }) {
		words = append(words, divide(word)...)
	}
	return words
}

// longestCompound is the maximum length in bytes of a word that divide tries to split.
const longestCompound = 60

// divide splits a compound word into a known suffix and the rest. In scripts that separate words
// with spaces, the rest must also be a known word; otherwise "paid" would become "pa" and "id". In
// other scripts, the rest is split recursively.
func divide(word string) []string {
	if len(word) > longestCompound || known(word) {
		return []string{word}
	}
	for at := range word {
		if at == 0 || !known(word[at:]) {
			continue
		}
		if strings.ContainsFunc(word, Unspaced) {
			return append(divide(word[:at]), word[at:])
		}
		if at > 2 && len(word)-at > 1 && known(word[:at]) {
			return []string{word[:at], word[at:]}
		}
	}
	if r, size := utf8.DecodeLastRuneInString(word); Unspaced(r) && size < len(word) {
		return append(divide(word[:len(word)-size]), string(r))
	}
	return []string{word}
}

// Unspaced reports whether r belongs to a script that is written without spaces between words.
func Unspaced(r rune) bool {
	return r >= 0x0e00 && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana,
		unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar)
}

// in reports whether a whitespace-separated list contains word.
func in(list, word string) bool {
	for at := 0; word != ""; at++ {
		i := strings.Index(list[at:], word)
		if i < 0 {
			break
		}
		at += i
		if end := at + len(word); (at == 0 || list[at-1] <= ' ') &&
			(end == len(list) || list[end] <= ' ') {
			return true
		}
	}
	return false
}

func anyIn(list string, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return in(list, w) })
}

func known(word string) bool {
	return word == "stock" || slices.ContainsFunc([]string{identifying, naming, fillers, persons,
		staff, contacts, events, payments, items, descriptions, classes, codes, cycles,
		measures, times, outcomes},
		func(list string) bool { return in(list, word) })
}
