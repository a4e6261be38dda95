package schemas

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// currencies are those that files write in letters, before or after an amount.
var currencies = strings.Fields(
	"USD EUR GBP CNY RMB JPY CHF INR BRL CAD AUD Rs. Rs kr zł Kč 元 円 원")

// CutUnit divides an amount such as $2.39, -12,50 € or 12% into its number and its unit.
// Accountants write a negative one as ($2.39). Any other text is returned as it is, without a unit.
func CutUnit(text string) (number, unit string) {
	sign, rest := "", text
	if len(rest) > 2 && rest[0] == '(' && rest[len(rest)-1] == ')' {
		sign, rest = "-", rest[1:len(rest)-1]
	} else if strings.HasPrefix(rest, "-") {
		sign, rest = "-", rest[1:]
	}
	const digits = "0123456789"
	first, last := strings.IndexAny(rest, digits+"-."), strings.LastIndexAny(rest, digits)
	if strings.HasPrefix(rest, "Rs.") {
		first = len("Rs.")
	}
	if first < 0 || last < first {
		return text, ""
	}
	before, after := strings.TrimSpace(rest[:first]), strings.TrimSpace(rest[last+1:])
	if after == "" && isCurrency(before) ||
		before == "" && (after == "%" || after == "％" || isCurrency(after)) {
		return sign + strings.TrimSpace(rest[first:last+1]),
			strings.NewReplacer("￥", "¥", "％", "%").Replace(before + after)
	}
	return text, ""
}

// isCurrency reports whether a text is a currency's sign, perhaps with its country, or its code.
func isCurrency(text string) bool {
	sign, size := utf8.DecodeLastRuneInString(text)
	country := text[:len(text)-size]
	if unicode.Is(unicode.Sc, sign) {
		return len(country) <= 3 && strings.TrimFunc(country, unicode.IsUpper) == ""
	}
	for _, code := range currencies {
		if text == code {
			return true
		}
	}
	return false
}
