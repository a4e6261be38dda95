package predictor

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// These limits apply to every prediction request, whichever way it arrives. They are checked before
// a list is split or a text is tokenised.
const (
	// maxListItems is four times the size of the largest catalogue.
	maxListItems = 4 * schemas.MaxNames
	// maxTextBytes is the size of a file's longest row, so every text that trains can be predicted.
	maxTextBytes = 1 << 20
	// MaxInputs leaves room for columns that the schema ignores. It also limits requested outputs.
	MaxInputs = 2 * schemas.MaxColumns
)

// CheckInput returns an error if a value of an input is too large. Images have their own limits.
func CheckInput(s *schemas.Schema, name string, v *schemas.Values) error {
	// No shorter text can exceed a limit, and most requests need not look up the column.
	const short = min(maxListItems, maxTextBytes)
	for row := range max(len(v.Texts), len(v.Mixed)) {
		var value any
		if v.Mixed != nil {
			value = v.Mixed[row]
		} else if len(v.Texts[row]) > short {
			value = v.Texts[row]
		}
		text, _ := value.(string)
		list, _ := value.([]any)
		if len(text)+len(list) <= short {
			continue
		}
		var err error
		switch {
		case list != nil || isSequence(s, name):
			err = checkList(value)
		case len(text) > maxTextBytes && name != s.ImageInput():
			err = fmt.Errorf("the text has %d bytes; expected at most %d", len(text), maxTextBytes)
		}
		if err != nil {
			return fmt.Errorf("row %d: input %s: %w", row+1, name, err)
		}
	}
	return nil
}

func isSequence(s *schemas.Schema, name string) bool {
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Name == name && c.Kind == schemas.Sequence })
}

// checkLists returns an error if a parameter lists too many items.
func (q *Request) checkLists() error {
	for _, p := range [...]struct {
		name string
		list any
	}{{Exclude, q.Exclude}, {Candidates, q.Candidates}, {Rerank, q.Rerank}} {
		if err := checkList(p.list); err != nil {
			return fmt.Errorf("parameter %s: %w", p.name, err)
		}
	}
	return nil
}

func checkList(list any) error {
	if n := countItems(list); n > maxListItems {
		return fmt.Errorf("the list has %d items; expected at most %d", n, maxListItems)
	}
	return nil
}

// countItems returns an upper bound on a list's items, without allocating. In a string, each word
// counts, or each comma of a JSON array.
func countItems(list any) (n int) {
	switch list := list.(type) {
	case []any:
		return len(list)
	case string:
		for range strings.FieldsSeq(list) {
			n++
		}
		if strings.HasPrefix(strings.TrimSpace(list), "[") {
			return max(n, strings.Count(list, ",")+1)
		}
	}
	return n
}
