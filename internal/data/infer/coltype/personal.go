package coltype

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// These results of [Personal] have formats that barcodes and order numbers can have too.
const (
	Phones = "phone numbers"
	Cards  = "card numbers"
)

const streetWords = `street|st|road|rd|avenue|ave|av|lane|ln|drive|dr|boulevard|blvd|way|` +
	`court|ct|place|pl|square|terrace|highway|hwy|parkway|close|crescent|apt|suite|box|` +
	`rue|chemin|calle|avenida|rua|via|viale|piazza|ul|ул`

// forms lists the kinds of personal data that can be recognised by their format. Every match
// contains a digit, an @ or a *.
var forms = []struct {
	what string
	form *regexp.Regexp
}{
	{"e-mail addresses", regexp.MustCompile(`[\pL\d*]@[\pL\d]`)},
	{"bank accounts", regexp.MustCompile(`(?i)\b[A-Z]{2}\d\d ?[A-Z\d]{4} ?\d{4}( ?[A-Z\d]){3,22}\b`)},
	{Cards, regexp.MustCompile(`\b\d{4}([ -]\d{4,6}){2,3}\b|[*•xX]{4}[ -]?\d{4}\b`)},
	{Phones, regexp.MustCompile(`\+\d([ ()./-]{0,2}\d){7,}|\(\d{2,5}\) ?\d{3,5}[ -]?\d{3,}|` +
		`\b\d{3}[ .-]\d{3,4}[.-]\d{4}\b|^0[1-9]([ /-]?\d){7,11}$|\b1[3-9]\d(\d{4}|\*{4})\d{4}\b`)},
	{"IP addresses", regexp.MustCompile(
		`(?i)\b\d{1,3}(\.\d{1,3}){3}\b|\b[\da-f]{2}([:-][\da-f]{2}){5}\b`)},
	{"street addresses", regexp.MustCompile(`(?i)\d[a-z]?,? ([\pL\d.']+ ){0,4}(` + streetWords +
		`)([ .,]|$)|^(` + streetWords + `)\.? \pL.* \d|` +
		`(stra(ß|ss)e|str\.?|weg|platz|gasse|allee|ring|damm|straat|laan|gatan|vej) ?\d|` +
		`[路街道巷弄村].{0,8}\d+ ?[号號栋幢室]|\d+(号楼|单元|丁目)`)},
	// masked names (j***n) and handles (@anna)
	{"names", regexp.MustCompile(`^[\pL\d]{1,3}\*{2,}[\pL\d]{0,3}$|^@\pL`)},
}

// Personal returns the kind of personal data that text contains, as a plural noun such as "e-mail
// addresses". It returns "" if it finds none. Use [Named] to detect people's names.
func Personal(text string) string {
	if strings.Count(text, ":") > 1 {
		if _, err := netip.ParseAddr(text); err == nil {
			return "IP addresses"
		}
	}
	if !strings.ContainsAny(text, "0123456789@*") {
		return ""
	}
	for _, f := range forms {
		if f.form.MatchString(text) {
			return f.what
		}
	}
	return ""
}

// IsCard reports whether text has the length and the Luhn check digit of a payment card's number.
// One in ten other numbers of that length passes too.
func IsCard(text string) bool {
	const minDigits, maxDigits = 13, 19
	digits := strings.NewReplacer(" ", "", "-", "").Replace(text)
	if len(digits) < minDigits || len(digits) > maxDigits ||
		strings.Trim(digits, "0123456789") != "" {
		return false
	}
	sum := 0
	for i, digit := range digits {
		n := int(digit - '0')
		if (len(digits)-i)%2 == 0 {
			n = 2*n/10 + 2*n%10
		}
		sum += n
	}
	return sum%10 == 0
}

// band matches a range of small or round numbers, such as 18-25 or $10,000 to $19,999.
var band = regexp.MustCompile(`^\D{0,2}(\d{1,3}|[\d,.]+00[01])\D? ?([-–~]|to) ?` +
	`\D?(\d{1,3}|[\d,.]+(00|99))\D{0,8}$`)

// Opaque reports whether text looks like a machine-generated id, such as C10482 or ch_3NxT9b.
func Opaque(text string) bool {
	if band.MatchString(text) {
		return false
	}
	digits, turns, before := 0, 0, false
	for _, r := range text {
		is := unicode.IsDigit(r)
		if is {
			digits++
		}
		if is != before {
			turns++
		}
		before = is
	}
	if strings.Contains(text, " ") {
		return digits >= 7
	}
	return digits >= 4 && len(text) > 4 || len(text) >= 8 && turns >= 4 ||
		len(text) >= 16 && digits > 0 && strings.ToLower(text) != text
}

// Prefix classifies an id by the letters before its first digit. For example, cust-17 suggests a
// person and i204 an item.
func Prefix(id string) Header {
	at := strings.IndexFunc(id, unicode.IsDigit)
	if at < 0 {
		return Header{}
	}
	switch prefix := strings.ToLower(strings.Trim(id[:at], "-_# ")); prefix {
	case "u":
		return Header{Person: true}
	case "i":
		return Header{Item: true}
	default:
		return Of(prefix)
	}
}

// Named reports whether text has the format of a person's name and contains a common name.
func Named(text string) bool {
	if first, _ := utf8.DecodeRuneInString(text); unicode.In(first, unicode.Han, unicode.Hangul) {
		return easternName(text)
	}
	words := strings.FieldsFunc(strings.ToLower(text),
		func(r rune) bool { return !unicode.IsLetter(r) })
	return len(words) <= 5 && slices.ContainsFunc(words, func(w string) bool {
		return in(givenNames, w) || in(familyNames, w) || len(words) > 1 && w == words[0] && in(titles, w)
	})
}

var chineseWeekday = regexp.MustCompile(`^周[一二三四五六日天末]$`)

// easternName implements [Named] for Chinese, Japanese and Korean.
func easternName(text string) bool {
	name := []rune(strings.ReplaceAll(text, " ", ""))
	if len(name) < 2 || len(name) > 4 || chineseWeekday.MatchString(text) {
		return false
	}
	first, second, last := name[0], name[1], name[len(name)-1]
	if !strings.ContainsRune(easternFamilies, first) || strings.ContainsRune(easternThings, last) {
		return false
	}
	// A Chinese name has at most three characters, unless its family name has two. Four characters
	// that start like an everyday word, as in 小型企业, therefore need further evidence.
	if len(name) < 4 || !strings.ContainsRune(everydayFamilies, first) {
		return true
	}
	return strings.ContainsRune(familyEndings+easternFamilies, second) ||
		strings.ContainsRune(nameEndings, last) ||
		strings.ContainsFunc(text, func(r rune) bool { return !unicode.Is(unicode.Han, r) })
}

// nameForm matches two to four capitalised words or initials, with optional lower-case particles
// such as "van" between them.
var nameForm = regexp.MustCompile(`^\p{Lu}[\pL\pM'’.-]*,?` +
	`( (\p{Ll}{1,3} ){0,2}\p{Lu}[\pL\pM'’.-]*){1,3}$`)

// LikeName reports whether text has the format of a full name. Many place and product names also
// match.
func LikeName(text string) bool { return nameForm.MatchString(text) }

// FullName reports whether text satisfies [LikeName] and starts with a common given name.
func FullName(text string) bool {
	first, _, _ := strings.Cut(text, " ")
	return in(givenNames, strings.ToLower(first)) && LikeName(text)
}
