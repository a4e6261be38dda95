package infer

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/config/nearest"
	"choir.example/internal/data/schemas"
)

const (
	maxStatuses = 50 // a label with more false values is not a status
	// A status lists its false values only if they leave out at most one false row in this many.
	rowsPerUnlisted = 10
)

// isStatus reports whether a label's values are words that a schema may list, and not yes and no.
func (p *profile) isStatus() bool {
	return !p.isBoolean() && !p.fits(schemas.Numeric) && p.personal == "" &&
		!slices.ContainsFunc(p.nonNullWords(),
			func(word string) bool { return !p.mayDisclose(word, p.words[word], MinDraftOwners, true) })
}

// listNegatives sets the label's NoneOf to the values that may leave their owner.
func listNegatives(out *Draft, p *profile, counter *supportCounter) {
	label := out.Schema.LabelColumn()
	words := slices.DeleteFunc(slices.SortedFunc(maps.Keys(p.words), compareNatural),
		func(word string) bool { return schemas.IsEmptyCell(label, word) || schemas.IsOneOf(label, word) })
	var listed, withheld []string
	for _, word := range words {
		if len(listed) <= maxStatuses && !schemas.Lists(listed, word) && schemas.Readable(word) &&
			(p.public || schemas.IsBoolean(word) ||
				p.mayDisclose(word, counter.count(p, word), MinDraftOwners, true)) {
			listed = append(listed, word)
		}
	}
	rows, unlisted := 0, 0
	for _, word := range words {
		rows += p.words[word]
		if !schemas.Lists(listed, word) {
			withheld, unlisted = append(withheld, word), unlisted+p.words[word]
		}
	}
	if len(listed) > maxStatuses || unlisted*rowsPerUnlisted > rows {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: its values are too many, rare or "+
			"personal to list, so a new value will count as no; name open ones with --pending", p.name))
		return
	}
	label.NoneOf = listed
	if withheld != nil {
		out.Warnings = append(out.Warnings, describeRare(p.name,
			"the schema withholds, and so treats as pending,", counter.unit(), withheld))
	}
}

// unseenPending warns of the values of --pending that no file has.
func (c *collection) unseenPending(label *sharedColumn) (warnings []string) {
	for _, value := range c.choices.Pending {
		if slices.ContainsFunc(label.in, func(p *profile) bool {
			return schemas.Lists(p.seenPending, value) || p.hasWord(value) != ""
		}) {
			continue
		}
		text := fmt.Sprintf("column %s: no row has the --pending value %q", label.name, value)
		if near := nearest.Word(value, label.in[0].nonNullWords()); near != "" {
			text += fmt.Sprintf("; did you mean %q?", near)
		}
		warnings = append(warnings, text)
	}
	return warnings
}
