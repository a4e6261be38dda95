package reasons

import (
	"iter"
	"strings"
)

// This file holds the sentences that versions before protocol 5 stored, sent and parsed. They are
// frozen: rewording a message must not change them.

// DecodeWarning identifies a validation warning that was stored without a code. It finds only
// those about the given columns, because a column's name may contain any separator.
func DecodeWarning(text string, columns iter.Seq[string]) (w Warning) {
	for column := range columns {
		if len(column) > len(w.Column) && strings.Contains(text, ": column "+column+": ") {
			w.Column = column
		}
	}
	switch {
	case strings.Contains(text, "times larger"):
		w.Code = NumbersLarger
	case strings.Contains(text, "times smaller"):
		w.Code = NumbersSmaller
	}
	return w
}
