package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"choir.example/internal/encoding/jsonvalue"
)

// Callers name several items in a list, or in one text, because tensors and parameters of the
// prediction protocol hold no lists. The text is a JSON array, or has blanks between the names. If
// a listed name has blanks itself, the longest one that fits is meant.

// Catalogue finds a recommender's items by name. It is safe for concurrent use.
type Catalogue struct {
	label   *Column
	ids     map[string]float64 // of listed items
	phrases phrases
}

// NewCatalogue indexes the items of a label of kind id.
func NewCatalogue(label *Column) *Catalogue {
	return &Catalogue{label, label.words(), label.phrases(func(string) bool { return true })}
}

// Find returns the ids of the items in a JSON value, and the names that are no items. The ids are
// not nil unless there is an error.
func (c *Catalogue) Find(items any) (ids []int32, unknown []string, err error) {
	names, err := namesIn(items, func(string) phrases { return c.phrases })
	if err != nil {
		return nil, nil, err
	}
	ids = make([]int32, 0, len(names))
	for _, name := range names {
		if id, known := c.id(name); known {
			ids = append(ids, int32(id))
		} else {
			unknown = append(unknown, name)
		}
	}
	return ids, unknown, nil
}

func (c *Catalogue) id(name string) (id float64, known bool) {
	if !c.label.named() {
		id, err := c.label.parse(name)
		return id, err == nil && name != ""
	}
	if id, known = c.ids[name]; !known {
		if whole, ok := withoutPoint(name); ok {
			id, known = c.ids[whole]
		}
	}
	return id, known
}

// namesIn returns the names in a list, a text or a single number. phrasesIn is called only for a
// text with blanks between names.
func namesIn(v any, phrasesIn func(text string) phrases) (names []string, err error) {
	if text, ok := v.(string); ok {
		text = Composed(strings.TrimSpace(text))
		switch {
		case strings.HasPrefix(text, "[") && json.Valid([]byte(text)):
			v, _ = jsonvalue.Value([]byte(text)) // it is valid
		case strings.Contains(text, " "):
			return phrasesIn(text).split(text), nil
		default:
			return strings.Fields(text), nil
		}
	}
	list, ok := v.([]any)
	if !ok {
		list = []any{v}
	}
	names = make([]string, len(list))
	for i, one := range list {
		if names[i], err = nameIn(one); err != nil {
			return nil, fmt.Errorf("id %d: %w", i+1, err)
		}
	}
	return names, nil
}

func nameIn(v any) (string, error) {
	switch v := v.(type) {
	case string:
		return Composed(strings.TrimSpace(v)), nil
	case json.Number:
		return string(v), nil
	case float64:
		return nameOf(v)
	case bool:
		return strconv.FormatBool(v), nil
	case nil:
		return "", nil // no item has this name
	}
	return "", errors.New("neither a text nor a number")
}

// phrases has listed names with blanks, by their first word.
type phrases map[string][]string

// phrases returns the wanted ones of the column's names with blanks.
func (c *Column) phrases(want func(name string) bool) phrases {
	p := phrases{}
	for _, name := range c.Categories {
		if strings.IndexByte(name, ' ') < 0 {
			continue
		}
		if name = Composed(name); want(name) {
			p[firstWord(name)] = append(p[firstWord(name)], name)
		}
	}
	return p
}

// split divides a trimmed text into names.
func (p phrases) split(text string) (names []string) {
	for text != "" {
		name := firstWord(text)
		for _, phrase := range p[name] {
			rest, ok := strings.CutPrefix(text, phrase)
			if ok && firstWord(rest) == "" && len(phrase) > len(name) {
				name = phrase
			}
		}
		names, text = append(names, name), strings.TrimSpace(text[len(name):])
	}
	return names
}

// firstWord returns a text up to its first blank.
func firstWord(text string) string {
	if i := strings.IndexFunc(text, unicode.IsSpace); i >= 0 {
		return text[:i]
	}
	return text
}
