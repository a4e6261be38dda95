package parse

import (
	"math"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// Nearly all cells of a large table are numbers within their range, listed words or simple ids.
// Shortcuts read those cells without the work that rowReader.setText does for all the others. A
// shortcut has exactly the effect of setText, or else declines the cell and has no effect.

// shortcut reads the ordinary cells of one field of a table.
type shortcut struct {
	kind   shortcutKind
	column *schemas.Column
	k      int // index of the column
	at     int // offset of the column in a row
	// words holds the positions in the column's list of the cells that setText has found there.
	words map[string]int32
}

type shortcutKind uint8

const (
	noShortcut shortcutKind = iota
	numberShortcut
	wordShortcut
	idShortcut
)

// maxShortcutWords bounds the memory for a column with a long list of ids.
const maxShortcutWords = 1 << 15

// findShortcuts chooses the shortcut of each field. Call it after sniff.
func (f *tableReader) findShortcuts() {
	f.shortcuts = make([]shortcut, len(f.columns))
	for i, k := range f.columns {
		if k >= 0 && f.fields.config.Texts == nil {
			f.shortcuts[i] = shortcut{kind: f.shortcutFor(k), column: &f.schema.Columns[k], k: k,
				at: f.places[k]}
		}
	}
}

func (f *tableReader) shortcutFor(k int) shortcutKind {
	switch c := &f.schema.Columns[k]; {
	case schemas.IsDerived(c), schemas.HasPending(c), c.Since != "":
	case c.Kind == schemas.Numeric:
		if k != f.label && !f.fields.pointsMayGroup {
			return numberShortcut
		}
	case c.Remarks, f.fields.config.scoring != nil && schemas.HashesSpelling(f.schema, c):
	case len(c.Categories) > 0:
		if !c.Owner && !c.Hashed && (c.Kind == schemas.Category || c.Kind == schemas.ID) {
			return wordShortcut
		}
	case c.Kind == schemas.Key, c.Kind == schemas.ID && c.Hashed:
		return idShortcut
	}
	return noShortcut
}

// keepNumbersTyped stops a Parquet reader from printing the numbers that only setField needs.
func (f *tableReader) keepNumbersTyped() {
	rows, config := f.table.typed, &f.fields.config
	if rows == nil || rows.comma || config.scoring != nil || f.fields.missing != nil ||
		f.inherits != nil || f.joins != nil {
		return
	}
	rows.keepsTyped = make([]bool, len(f.shortcuts))
	for i, s := range f.shortcuts {
		rows.keepsTyped[i] = s.kind == numberShortcut && !s.column.Key && !s.column.Group &&
			!slices.Contains(rows.commaIn, i) && (config.Filter == nil || i != f.filterField)
	}
}

// setNumber reads a cell whose plain value is x; see Table.values.
func (f *tableReader) setNumber(row schemas.Row, s *shortcut, text string, x float64) bool {
	fields := &f.fields
	if !(x >= s.column.Min && x <= s.column.Max) || fields.isMissing(text) {
		return false
	}
	if fields.decimals.disputed || dialects.HasDecimalComma(fields.numbers[s.k].form) {
		return false
	}
	// Any number but a short one without a sign may confirm the file's number format.
	if fields.decimals.unconfirmed && (math.Signbit(x) || len(text) > maxShort) {
		return false
	}
	if sc := fields.config.scoring; sc != nil && sc.percent[s.k] {
		return false
	}
	row[s.at] = x
	f.checker.Value(s.column, s.k, x)
	return true
}

// setWord reads a cell that learnWord has seen.
func (f *tableReader) setWord(row schemas.Row, s *shortcut, text string) bool {
	c := s.column
	i, known := s.words[text]
	// The list loses the words of a bad row again.
	if !known || int(i) >= len(c.Categories) || c.Categories[i] != text {
		return false
	}
	row[s.at] = float64(i) + firstWord(c)
	if c.Open {
		f.fields.openCounts[s.k][0]++
	}
	_ = f.checker.Text(c, s.k, text, row[s.at]) // it rejects only numbers
	return true
}

// learnWord remembers a cell if setText has read it as the listed word with the same spelling.
func (s *shortcut) learnWord(row schemas.Row, text string) {
	list := s.column.Categories
	i := row[s.at] - firstWord(s.column)
	if !(i >= 0 && i < float64(len(list))) || len(s.words) >= maxShortcutWords ||
		list[int(i)] != text || schemas.IsMissingWord(text) {
		return
	}
	if s.words == nil {
		s.words = map[string]int32{}
	}
	s.words[list[int(i)]] = int32(i)
}

// firstWord returns the number that stands for the first word of a column's list.
func firstWord(c *schemas.Column) float64 {
	if c.Kind == schemas.ID {
		return 1
	}
	return 0
}

// setID reads a key or a hashed id that has only one spelling.
func (f *tableReader) setID(row schemas.Row, s *shortcut, text string) bool {
	if text == "" || schemas.IsMissingWord(text) || f.fields.isMissing(text) ||
		schemas.IsGuest(s.column.Guests, text) {
		return false
	}
	for _, b := range []byte(text) {
		if b <= ' ' || b > '~' || b == '.' || b == ',' {
			return false
		}
	}
	if schemas.FromText(s.column, text, row[s.at:f.places[s.k+1]]) != nil {
		return false
	}
	_ = f.checker.Text(s.column, s.k, text, row[s.at]) // it rejects only numbers
	return true
}
