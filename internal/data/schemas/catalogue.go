package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"choir.example/internal/encoding/jsonvalue"
)

// A prediction request can name several items either as a list or as one string. The string form is
// needed because tensors and parameters in the prediction protocol cannot hold lists. The string is
// a JSON array or a space-separated list of names. Item names may themselves contain spaces, so the
// string is split by matching the longest name that the schema lists.

// Catalogue looks up a recommender's items by name. It is safe for concurrent use, unless it is
// extended.
type Catalogue struct {
	label   *Column
	ids     map[string]float64 // maps each listed item name to its id
	phrases phrases
	// See ExtendCatalogue. `more` may be nil.
	more    func(name string) int32
	longest int
}

// NewCatalogue indexes the items of a label column of kind ID.
func NewCatalogue(label *Column) *Catalogue {
	return &Catalogue{label: label, ids: label.words(),
		phrases: label.phrases(func(string) bool { return true })}
}

// Find looks up the items named in a decoded JSON value. It returns the ids of the known items and
// the names of the unknown ones. ids is non-nil unless there is an error.
func (c *Catalogue) Find(items any) (ids []int32, unknown []string, err error) {
	names, err := c.names(items)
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

// FindEach is like Catalogue.Find, but keeps the unknown items in their places, with id 0. The names
// in a list are returned as they are spelled there.
func FindEach(c *Catalogue, items any) (names []string, ids []int32, err error) {
	if text, ok := items.(string); ok {
		if text = strings.TrimSpace(text); strings.HasPrefix(text, "[") && json.Valid([]byte(text)) {
			items, _ = jsonvalue.Value([]byte(text)) // cannot fail: the JSON is valid
		}
	}
	if names, err = c.names(items); err != nil {
		return nil, nil, err
	}
	ids = make([]int32, len(names))
	for i, name := range names {
		if id, known := c.id(name); known {
			ids[i] = int32(id)
		}
	}
	list, _ := items.([]any)
	for i, one := range list {
		if spelled, ok := one.(string); ok {
			names[i] = spelled
		}
	}
	return names, ids, nil
}

// ItemName returns the form in which an item's name is compared.
func ItemName(spelled string) string { return Composed(strings.TrimSpace(spelled)) }

// ExtendCatalogue returns a catalogue with further items. `find` returns the id of any item,
// including those of c, or 0 for an unknown name. No name has more than `longest` bytes.
func ExtendCatalogue(c *Catalogue, longest int, find func(name string) int32) *Catalogue {
	next := *c
	next.more = find
	next.longest = longest
	return &next
}

func (c *Catalogue) names(items any) ([]string, error) {
	return namesIn(items, func(text string) phrases {
		if c.more == nil {
			return c.phrases
		}
		return c.phrasesIn(text)
	})
}

// phrasesIn returns the names of several words that occur in a text. An extended catalogue has too
// many names to keep them sorted.
func (c *Catalogue) phrasesIn(text string) (found phrases) {
	for text != "" {
		name := firstWord(text)
		for end := len(name); end < len(text); {
			rest := strings.TrimLeftFunc(text[end:], unicode.IsSpace)
			end = len(text) - len(rest) + len(firstWord(rest))
			if end > c.longest {
				break
			}
			if c.more(text[:end]) != 0 {
				name = text[:end]
			}
		}
		if strings.Contains(name, " ") {
			found = append(found, name)
		}
		text = strings.TrimSpace(text[len(name):])
	}
	slices.Sort(found)
	return found
}

func (c *Catalogue) id(name string) (id float64, known bool) {
	if c.more == nil {
		return c.listedID(name)
	}
	found := c.more(name)
	if found == 0 {
		found = c.more(FoldedID(name))
	}
	if found == 0 {
		return c.listedID(name)
	}
	return float64(found), true
}

func (c *Catalogue) listedID(name string) (id float64, known bool) {
	if !c.label.named() {
		id, err := c.label.parse(name)
		return id, err == nil && name != ""
	}
	if id, known = c.ids[name]; !known {
		id, known = c.ids[FoldedID(name)]
	}
	return id, known
}

// namesIn returns the item names in v, which is a list, a string or a single number. In a string,
// spaces separate the names, but a name may also contain spaces. `phrasesIn` supplies the known
// multi-word names, so that they are not split.
func namesIn(v any, phrasesIn func(text string) phrases) (names []string, err error) {
	if text, ok := v.(string); ok {
		text = Composed(strings.TrimSpace(text))
		switch {
		case strings.HasPrefix(text, "[") && json.Valid([]byte(text)):
			v, _ = jsonvalue.Value([]byte(text)) // cannot fail: the JSON was validated above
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
		return ItemName(v), nil
	case json.Number:
		return string(v), nil
	case float64:
		return nameOf(v)
	case bool:
		return strconv.FormatBool(v), nil
	case nil:
		return "", nil // null matches no item
	}
	return "", errors.New("expected a string or a number")
}

// phrases is a sorted list of the item names that consist of several words.
type phrases []string

// phrases builds an index of the column's item names that consist of several words. It includes a
// name only if the callback returns true for it.
func (c *Column) phrases(want func(name string) bool) phrases {
	var p phrases
	for _, name := range c.Categories {
		if strings.IndexByte(name, ' ') < 0 {
			continue
		}
		if name = Composed(name); want(name) {
			p = append(p, name)
		}
	}
	slices.Sort(p)
	return p
}

// split splits a trimmed, space-separated string into names, preferring the longest listed name.
func (p phrases) split(text string) (names []string) {
	for text != "" {
		name := p.firstName(text)
		names, text = append(names, name), strings.TrimSpace(text[len(name):])
	}
	return names
}

// firstName returns the longest listed name that the text's first words form, or else its first
// word. It adds one word at a time, until no name starts with those words.
func (p phrases) firstName(text string) string {
	name := firstWord(text)
	for end := len(name); end < len(text); {
		rest := strings.TrimLeftFunc(text[end:], unicode.IsSpace)
		end = len(text) - len(rest) + len(firstWord(rest))
		switch at, found := slices.BinarySearch(p, text[:end]); {
		case found:
			name = text[:end]
		case at == len(p) || !strings.HasPrefix(p[at], text[:end]):
			return name
		}
	}
	return name
}

// firstWord returns text up to its first whitespace character.
func firstWord(text string) string {
	if i := strings.IndexFunc(text, unicode.IsSpace); i >= 0 {
		return text[:i]
	}
	return text
}
