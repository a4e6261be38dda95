package schemas

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// currencies lists the currency codes and abbreviations that may precede or follow an amount.
var currencies = strings.Fields(
	"USD EUR GBP CNY RMB JPY CHF INR BRL CAD AUD Rs. Rs kr zł Kč 元 円 원")

// CutUnit splits an amount such as $2.39, -12,50 € or 12% into its number and its unit.
// Parentheses, as in ($2.39), denote a negative amount. Any other text is returned unchanged, with
// an empty unit.
func CutUnit(text string) (number, unit string) {
	sign, rest := "", text
	if len(rest) > 2 && rest[0] == '(' && rest[len(rest)-1] == ')' {
		sign, rest = "-", rest[1:len(rest)-1]
	} else if strings.HasPrefix(rest, "-") {
		sign, rest = "-", rest[1:]
	}
	if rest == "" || isDigit(rest[0]) && isDigit(rest[len(rest)-1]) {
		return text, ""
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

// isCurrency reports whether text is a currency code or a currency symbol with an optional country
// prefix, such as US$.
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
