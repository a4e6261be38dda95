package livequality

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// Limits on the value proposals in one node's condition.
const (
	MaxProposedValues = 256
	MaxValueBytes     = 128
)

// LimitProposals returns a copy of the proposals that is within the limits and safe to print. It
// drops values instead of shortening them.
func LimitProposals(all []*choirv1.ValueProposal) (limited []*choirv1.ValueProposal) {
	room := MaxProposedValues
	for _, p := range all {
		if !isProposable(p.GetJob()) || !isProposable(p.GetColumn()) {
			continue
		}
		kept := &choirv1.ValueProposal{Job: p.Job, Column: p.Column}
		for _, value := range p.Values {
			if room > 0 && isProposable(value) {
				kept.Values, room = append(kept.Values, value), room-1
			}
		}
		if len(kept.Values) > 0 {
			limited = append(limited, kept)
		}
	}
	return limited
}

// ListRoom returns how many more values a column can list. It is 0 for a column without a list.
func ListRoom(s *schemas.Schema, column string) int {
	k := schemas.ColumnIndex(s, column)
	switch {
	case k < 0 || len(s.Columns[k].Categories) == 0:
		return 0
	case s.Columns[k].Kind == schemas.ID:
		return schemas.MaxNames - len(s.Columns[k].Categories)
	}
	return schemas.MaxCategories - len(s.Columns[k].Categories)
}

func isProposable(text string) bool {
	return text != "" && len(text) <= MaxValueBytes && utf8.ValidString(text) &&
		text == strings.TrimSpace(text) &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}
