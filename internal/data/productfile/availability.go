package productfile

import (
	"fmt"
	"regexp"
	"strings"

	"choir.example/internal/data/schemas"
)

// Availability says whether a product may be recommended.
type Availability uint8

// The values of Availability.
const (
	Unstated Availability = iota
	Available
	Unavailable
)

// stockWords holds the words that can only describe stock, in the form of `joined`.
var stockWords = map[string]Availability{
	"instock": Available, "available": Available, "lowstock": Available, "preorder": Available,
	"backorder": Available, "onbackorder": Available, "limitedavailability": Available,
	"有货": Available, "现货": Available,
	"outofstock": Unavailable, "soldout": Unavailable, "unavailable": Unavailable,
	"notavailable": Unavailable, "discontinued": Unavailable,
	"缺货": Unavailable, "无货": Unavailable, "售罄": Unavailable,
}

// statusWords holds the words of a column that says whether a product is published.
var statusWords = map[string]Availability{
	"active": Available, "enabled": Available, "published": Available, "publish": Available,
	"visible": Available, "上架": Available,
	"inactive": Unavailable, "disabled": Unavailable, "draft": Unavailable,
	"archived": Unavailable, "hidden": Unavailable, "private": Unavailable, "pending": Unavailable,
	"unpublished": Unavailable, "unlisted": Unavailable, "discontinued": Unavailable,
	"下架": Unavailable,
}

// quantity matches a number in any format. Only its sign matters.
var quantity = regexp.MustCompile(`^[-+−]?[.,]?\d[\d.,'’\pZ]*$`)

// parseAvailability reads a stock word, a boolean or a quantity. `negated` reverses the last two.
func parseAvailability(text string, negated bool) (Availability, error) {
	if text == "" || schemas.IsMissingWord(text) {
		return Unstated, nil
	}
	yes, err := schemas.ParseBoolean(text)
	switch {
	case err == nil:
	case quantity.MatchString(text):
		yes = strings.ContainsAny(text, "123456789") && !strings.ContainsAny(text, "-−")
	default:
		word := joined(text)
		if stated := max(stockWords[word], statusWords[word]); stated != Unstated {
			return stated, nil
		}
		return Unstated, fmt.Errorf("%s does not say whether the product is available; expected "+
			"true, false, a quantity, \"in stock\" or \"out of stock\"", schemas.Quoted(text))
	}
	if yes != negated {
		return Available, nil
	}
	return Unavailable, nil
}

// parsePublication reads a column that says whether a product is published. Shops add statuses of
// their own, so an unknown word counts as published.
func parsePublication(text string) Availability {
	stated, err := parseAvailability(text, false)
	if err != nil {
		return Available
	}
	return stated
}

// joined returns the letters and digits of a name, in lower case.
func joined(name string) string { return strings.ReplaceAll(AttributeName(name), "_", "") }
