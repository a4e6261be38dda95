// Package names converts between the names that users give to shops and labels, in any script, and
// the ASCII identifiers of nodes, jobs, models and tables.
//
// The identifier alone determines the name, so no machine needs a table of names. A short name is
// stored as code points: 北京店 is u5317-u4eac-u5e97. A name that this form cannot preserve is stored
// as Punycode (RFC 3492). Case, punctuation and the accents of Latin letters are not preserved:
// München is munchen.
package names

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/idna"
	"golang.org/x/text/unicode/norm"
)

// Identifiers may have 63 characters. These limits leave space for a suffix.
const (
	maxSlugLength     = 40
	maxPunycodeLength = 56
)

var (
	hyphens   = regexp.MustCompile(`-+`)
	ligatures = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o",
		"ł", "l", "đ", "d", "ı", "i")
	// codePoints matches a name that is encoded as code points, such as u5317-u4eac. It requires at
	// least two, because a single one, such as u1234, is more likely an identifier that a user
	// chose.
	codePoints = regexp.MustCompile(`\bu[0-9a-f]{4,5}(-u[0-9a-f]{4,5})+\b`)
	// `word` matches one word of a message. The Show function tries to decode each match. A whole
	// path, URL or KEY=VALUE pair is a single match, so that Show leaves it unchanged. A schema
	// line such as "name: ID" is also a single match, because a schema file must contain the
	// identifier and not the decoded name.
	word     = regexp.MustCompile(`(\bname: )?[\pL\pN_./\\=%-]*[\pL\pN_/\\=%-]`)
	htmlPart = regexp.MustCompile(`(?s)<pre\b.*?</pre>|<[^>]*>|[^<]+`)
)

// ID returns the identifier for a name, or "" if the name has no letters or digits. Long names
// are truncated. A truncated name with non-Latin letters ends in a checksum of the whole name.
func ID(name string) string {
	plain, slug := simplify(name), Slug(name)
	if isASCII(plain) || decodeCodePoints(slug) == plain {
		return slug
	}
	if id, ok := punycode(plain); ok {
		return id
	}
	checksum := fmt.Sprintf("-%04x", uint16(crc32.ChecksumIEEE([]byte(plain))))
	runes := []rune(plain)
	for n := min(len(runes), maxPunycodeLength); n > 0; n-- {
		if id, ok := punycode(tidy(string(runes[:n]) + checksum)); ok {
			return id
		}
	}
	return slug
}

// Fits reports whether Display recovers a name from its identifier, apart from case, accents and
// punctuation.
func Fits(name string) bool { return Display(ID(name)) == simplify(name) }

// punycode encodes a simplified name. ok is false if the result is too long for an identifier.
func punycode(plain string) (id string, ok bool) {
	if utf8.RuneCountInString(plain) > maxPunycodeLength {
		return "", false
	}
	id, err := idna.Punycode.ToASCII(plain)
	return id, err == nil && len(id) <= maxPunycodeLength
}

// Slug returns a name with its non-Latin letters written as code points, truncated to 40
// characters. Earlier versions of choir used this form as the identifier of a model that was named
// after its label.
func Slug(name string) string {
	var b strings.Builder
	for _, r := range simplify(name) {
		switch {
		case r <= unicode.MaxASCII:
			b.WriteRune(r)
		case unicode.IsLetter(r):
			fmt.Fprintf(&b, "-u%04x-", r)
		default:
			b.WriteByte('-')
		}
	}
	slug := tidy(b.String())
	return strings.TrimRight(slug[:min(len(slug), maxSlugLength)], "-")
}

// Resolve returns the identifier for text that may be a name or an identifier. It returns ASCII
// text, and text without letters or digits, unchanged.
func Resolve(text string) string {
	if isASCII(text) {
		return text
	}
	if id := ID(text); id != "" {
		return id
	}
	return text
}

// ResolveRelease is like Resolve for text of the form NAME or NAME@VERSION.
func ResolveRelease(text string) string {
	name, _, _ := strings.Cut(text, "@")
	return Resolve(name) + text[len(name):]
}

// Display returns the name that an identifier encodes. If the identifier encodes no name, Display
// returns it unchanged. Resolve always maps the result back to the identifier. A decoded name has
// only letters, combining marks, digits, '-' and '_', so it is safe in a terminal, a shell command
// and HTML.
func Display(id string) string {
	name := decodeCodePoints(id)
	if strings.HasPrefix(id, "xn--") {
		// The error can be ignored, because the checks below return id unchanged if decoding
		// failed.
		name, _ = idna.Punycode.ToUnicode(id)
	}
	if name == id || name != simplify(name) || Resolve(name) != id || imitatesLatin(name) {
		return id
	}
	return name
}

// Show applies Display to each word of a message. It does not change paths, file names or URLs.
// Do not use it on JSON or on rows of data.
func Show(text string) string {
	if !strings.Contains(text, "-u") && !strings.Contains(text, "xn--") {
		return text
	}
	return word.ReplaceAllStringFunc(text, Display)
}

// MayBeIn reports whether data may contain an identifier that encodes a name.
func MayBeIn(data []byte) bool {
	return bytes.Contains(data, []byte("-u")) || bytes.Contains(data, []byte("xn--"))
}

// ShowHTML applies Show to the text of a page. It does not change tags or pre elements.
func ShowHTML(page []byte) []byte {
	return htmlPart.ReplaceAllFunc(page, func(part []byte) []byte {
		if part[0] == '<' {
			return part
		}
		return []byte(Show(string(part)))
	})
}

// simplify converts a name to lower case, removes the accents of Latin letters, and replaces
// punctuation and invisible characters with hyphens.
func simplify(name string) string {
	var b strings.Builder
	last := '-'
	for _, r := range norm.NFC.String(ligatures.Replace(strings.ToLower(name))) {
		switch base := []rune(norm.NFKD.String(string(r)))[0]; {
		case 'a' <= base && base <= 'z' || '0' <= base && base <= '9' || base == '_':
			last = base
		case base <= unicode.MaxASCII,
			unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector):
			last = '-'
		case unicode.IsLetter(r), unicode.IsDigit(r), unicode.IsMark(r) && last > unicode.MaxASCII:
			last = r
		default:
			last = '-'
		}
		b.WriteRune(last)
	}
	return tidy(b.String())
}

func tidy(text string) string { return strings.Trim(hyphens.ReplaceAllString(text, "-"), "-_") }

// decodeCodePoints converts the code points that Slug writes, such as u5317-u4eac, back to letters.
func decodeCodePoints(id string) string {
	return codePoints.ReplaceAllStringFunc(id, func(run string) string {
		// Do not decode text without the hex digits a to f. For example, u1001-u1002 is more likely
		// a range of user ids than an encoded name.
		if !strings.ContainsAny(run, "abcdef") {
			return run
		}
		var b strings.Builder
		for point := range strings.SplitSeq(run, "-") {
			r, _ := strconv.ParseInt(point[1:], 16, 32) // the pattern admits only hex digits
			b.WriteRune(rune(r))
		}
		return b.String()
	})
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}
