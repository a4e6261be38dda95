// Package coltype guesses what the columns of a table are about: from the words of their names, in
// several languages, and from the form of their values. Drafts of schemas use it to keep personal
// values out, and to tell codes from measured numbers.
//
//	coltype.Of("CustomerID").Person          // true
//	coltype.Personal("anna@example.com")     // "e-mail addresses"
//
// These are guesses. They err towards calling a value personal.
package coltype

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Header is what the name of a column suggests. An unknown name suggests nothing.
type Header struct {
	Person    bool // it says who somebody is: customer_id, Billing Name
	Staff     bool // that person sells or serves
	Contact   bool // it says how to reach or recognise somebody: phone, date of birth
	Reference bool // it identifies an order, a payment or a visit
	Item      bool // it names a product
	Code      bool // it names another thing or a class: store, TrafficType
	Cycle     bool // it is a part of a time, such as the hour
	Measure   bool // it counts or measures
	Time      bool // it says when
	Outcome   bool // it is what people predict: label, churn
	ID        bool // it ends in a word such as id or number
	Class     bool // it ends in a word such as type or category
	Name      bool // it ends in the word name
	Empty     bool // it is no word at all: c3, column_7
}

// Thing reports whether the column is about something that is not a person.
func (h Header) Thing() bool { return h.Item || h.Code || h.Cycle || h.Measure || h.Outcome }

// Of reads the name of a column.
func Of(name string) Header {
	words := split(name)
	if len(words) == 0 {
		return Header{Empty: true}
	}
	last := words[len(words)-1]
	h := Header{Name: in(naming, last), Class: in(classes, last), Time: anyIn(times, words),
		ID: in(identifying, last) || words[0] == "id"}
	// the subject is what remains of "billing customer id"
	subject := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
		return in(identifying, w) || in(naming, w) || in(fillers, w)
	})
	if len(subject) == 0 {
		h.Person, h.Reference = anyIn(naming, words), in(references, last)
		h.Code = !h.Person && in(codes, last)
		return h
	}
	head := subject[len(subject)-1]
	h.Outcome = len(subject) == 1 && in(outcomes, head) && !h.ID
	h.Empty = len(subject) == 1 && !h.ID && !h.Outcome &&
		(in(placeholders, head) || len(head) == 1)
	counts := len(words) > 1 && in(counting, words[0]) && !h.ID
	if h.Measure = (counts || anyIn(measures, words)) && !h.ID && !h.Class; !h.Measure {
		h.about(subject, last)
	}
	return h
}

// about notes what a column names. The last word of the subject decides, as in "customer city". In
// "tipo cliente" it is the first.
func (h *Header) about(subject []string, last string) {
	head := subject[len(subject)-1]
	switch {
	case in(contacts, head), in(contacts, subject[0]) && in(persons, head):
		h.Contact = true
	case in(classes, subject[0]) && len(subject) > 1:
		h.Code = true
	case in(persons, head), in(staff, head):
		h.Person, h.Staff = true, in(staff, head)
	case in(events, head), h.ID && in(payments, head):
		h.Reference = true
	case in(items, head), head == "stock" && h.ID,
		len(subject) > 1 && in(items, subject[0]) && in(descriptions, head):
		h.Item = true
	case in(cycles, head):
		h.Cycle = true
	default:
		h.Code = in(classes, head) || in(codes, head) || in(codes, last)
	}
}

// split returns the words of a name in lower case, without digits. It divides camelCase, and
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

// longestCompound is the size in bytes above which a word is not divided.
const longestCompound = 60

// divide splits a known word off the end of a compound, and divides the rest. In scripts with
// blanks the rest must be known too, or "paid" would be an id.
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

// Unspaced reports whether a letter is of a script that has no blanks between words.
func Unspaced(r rune) bool {
	return r >= 0x0e00 && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana,
		unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar)
}

// in reports whether a list of words, with white space between them, has the word.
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
