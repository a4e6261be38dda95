package parse

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"unicode/utf8"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/internal/usererr"
)

// ReadJSON reads a JSON Lines file, or a file that consists of one JSON array. It converts every
// object to a row and passes the row to the function `each`.
func (p Parser) ReadJSON(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	f, err := p.OpenLines(r, name, s)
	if err != nil {
		return validate.Skipped{}, err
	}
	f.everSeen = make([]bool, len(s.Columns))
	if p.scoring != nil {
		return f.readInputs(each)
	}
	return f.readAll(func() (int, schemas.Row, error) {
		line, row, err := f.readRow(f.parseObject)
		if s.Grow && errors.Is(err, io.EOF) {
			err = cmp.Or(f.checkKeys(), err)
		}
		return line, row, err
	}, each)
}

// parseObject parses one JSON object into row.
func (f *LineReader) parseObject(line []byte, row schemas.Row) error {
	given := make([]bool, len(f.schema.Columns))
	f.absent, f.given = nil, given
	if err := f.members(line, row, given); err != nil {
		return err
	}
	f.objects++
	for k := range given {
		f.everSeen[k] = f.everSeen[k] || given[k]
		if given[k] || f.schema.Columns[k].Of != "" {
			continue
		}
		if f.schema.Grow {
			f.absent = schemas.AppendWithParts(f.schema, f.absent, k)
			f.checker.Absent(k)
		}
		if err := f.setAbsent(row, k); err != nil {
			return f.addAliasHint(err, k)
		}
	}
	return nil
}

// addAliasHint extends an error about column k being missing from a JSON object. It adds a hint
// that the column may have been renamed to one of the JSON keys that the schema does not list.
func (f *LineReader) addAliasHint(err error, k int) error {
	if len(f.skipped.Further) == 0 || f.everSeen[k] {
		return err
	}
	hint := validate.AliasHint(f.schema, []int{k}, f.skipped.Further, nil)
	return usererr.WithKind(fmt.Errorf("%w; %s", err, hint), validate.ErrUnknownColumn)
}

// checkKeys validates the keys of all JSON objects together, as if they formed a CSV header. The
// label column may be absent, because the rows may not have labels yet. In a batch of events, the
// column that identifies the customer may be absent too, for example if all orders are from guests.
func (f *LineReader) checkKeys() error {
	if f.objects == 0 {
		return nil
	}
	f.allowOmitted(f.everSeen, f.skipped.Further)
	f.everSeen[f.label] = f.everSeen[f.label] || len(f.skipped.Further) == 0
	for k := range f.schema.Columns {
		c := &f.schema.Columns[k]
		if c.Owner && !f.everSeen[k] && f.fields.config.Batch && len(f.skipped.Further) == 0 {
			f.everSeen[k], f.skipped.Absent = true, append(f.skipped.Absent, c.Name)
		}
	}
	if _, err := f.checkColumns(f.everSeen, f.skipped.Further, nil); err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	return nil
}

// members parses all keys and values of a JSON object into row.
func (f *LineReader) members(line []byte, row schemas.Row, given []bool) error {
	var flat bool
	if f.flat, flat = flatMembers(f.flat[:0], line); flat {
		for _, m := range f.flat {
			if err := f.setMember(m.name, m.value, row, given); err != nil {
				return err
			}
		}
		return nil
	}
	f.flat = f.flat[:0]
	d := json.NewDecoder(bytes.NewReader(line))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return jsonError(d, line, err, "the line is not a JSON object")
	}
	for d.More() {
		if err := f.member(d, line, row, given); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil {
		return jsonError(d, line, err, "the object is not closed")
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("unexpected text after the object, at byte %d", d.InputOffset()+1)
	}
	return nil
}

// member reads one key and its value.
func (f *LineReader) member(d *json.Decoder, line []byte, row schemas.Row, given []bool) error {
	t, err := d.Token()
	name, ok := t.(string)
	if err != nil || !ok {
		return jsonError(d, line, err, "a key is not a string")
	}
	v, err := jsonvalue.Next(d, line)
	if err != nil {
		return fmt.Errorf("key %s: %w", schemas.Quoted(name), jsonError(d, line, err, ""))
	}
	return f.setMember(name, v, row, given)
}

// setMember writes the value of a key into the row.
func (f *LineReader) setMember(name string, v any, row schemas.Row, given []bool) error {
	name = schemas.Composed(name)
	k := f.column(name)
	switch {
	case name != "" && name == f.image:
		return f.imageMember(v, row, given)
	case k < 0 && slices.Contains(f.schema.Ignore, name),
		k >= 0 && f.fields.config.scoring.skips(k):
		return nil
	case k < 0 && f.schema.Grow:
		f.noteExtraColumn(name)
		return nil
	case k < 0:
		return f.unknownKey(name)
	case given[k]:
		return fmt.Errorf("key %s appears twice", schemas.Quoted(name))
	case f.schema.Columns[k].Of != "" &&
		!f.fields.config.scoring.acceptsDerived(&f.schema.Columns[k]):
		return fmt.Errorf("key %s is derived from column %q, so the file must not contain it",
			schemas.Quoted(name), f.schema.Columns[k].Of)
	}
	given[k] = true
	if x, ok := v.(float64); ok && f.asText(k, x) {
		return f.setText(row, k, strconv.FormatFloat(x, 'f', -1, 64))
	}
	c := &f.schema.Columns[k]
	if n, ok := v.(json.Number); ok && (c.Kind != schemas.Text || c.Search) {
		v = string(n)
	}
	if text, ok := v.(string); ok || v == nil {
		return f.setText(row, k, text)
	}
	return f.set(row, k, func(c *schemas.Column, into []float64) error {
		if c.Search {
			return errors.New("expected a string")
		}
		return f.fields.parseValue(f.schema, k, v, into)
	})
}

// column returns the index of the column for a JSON key, or -1. It caches aliases and other
// variants of a name, because a row may have thousands of keys.
func (f *LineReader) column(key string) int {
	k, known := f.columnOf[key]
	if !known {
		if k = schemas.FieldIndex(f.schema, key); k >= 0 {
			f.columnOf[key] = k
		}
	}
	return k
}

// unknownKey returns the error for a JSON key that is not in the schema. It is used only if the
// schema's `Grow` setting is off.
func (f *LineReader) unknownKey(name string) error {
	err := usererr.WithKind(fmt.Errorf("key %s is neither a column of schema %s nor in its "+
		"ignore list",
		schemas.Quoted(name), f.schema.Name), validate.ErrUnknownColumn)
	if len(f.flat) == 0 {
		return err
	}
	has := make([]bool, len(f.schema.Columns))
	for _, m := range f.flat {
		if k := schemas.FieldIndex(f.schema, m.name); k >= 0 {
			has[k] = true
		}
	}
	if absent := schemas.AbsentColumns(f.schema, has); len(absent) > 0 {
		return fmt.Errorf("%w; %s", err, validate.AliasHint(f.schema, absent, []string{name}, nil))
	}
	return growth.MarkStrict(f.fields.config.Growth, err)
}

// asText reports whether a JSON number must be parsed as text, like a CSV field. This is true in
// columns of dates, in open category columns, in search columns and in boolean labels. It is also
// true for a number that is configured to mean a missing value.
func (f *LineReader) asText(k int, x float64) bool {
	c := &f.schema.Columns[k]
	return c.Kind == schemas.Time || c.Since != "" || c.Open || c.Search ||
		c.Guests != nil && schemas.IsGuest(c.Guests, strconv.FormatFloat(x, 'f', -1, 64)) ||
		c.Pending != nil && schemas.IsPending(c, strconv.FormatFloat(x, 'f', -1, 64)) ||
		k == f.label && c.Kind == schemas.Boolean || len(f.fields.missing) > 0 &&
		slices.Contains(f.fields.missing, strconv.FormatFloat(x, 'f', -1, 64))
}

// jsonError converts a JSON decoding error to an error for the user. If err is nil, the error's
// text is `otherwise`.
func jsonError(d *json.Decoder, text []byte, err error, otherwise string) error {
	switch {
	case err != nil && endsEarly(text):
		return errors.New("the JSON is truncated, or the line is empty")
	// The decoder returns this error for a JSON number that overflows a float64.
	case errors.As(err, new(*json.UnmarshalTypeError)):
		return errors.New("the number is too large")
	case err != nil:
		return fmt.Errorf("invalid JSON at byte %d: %w", d.InputOffset()+1, err)
	}
	return errors.New(otherwise)
}

// endsEarly reports whether a text is the start of a JSON value. The errors of a json.Decoder do
// not tell that from invalid JSON.
func endsEarly(text []byte) bool {
	_, err := newTextDecoder(bytes.NewReader(text)).ReadValue()
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// newTextDecoder leaves repeated keys and invalid UTF-8 to the checks of each row.
func newTextDecoder(r io.Reader) *jsontext.Decoder {
	return jsontext.NewDecoder(r, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// Members decodes a JSON object. It returns the keys in their original order, and the values by
// key.
func Members(text []byte) (names []string, values map[string]any, err error) {
	// Check the encoding first, because the JSON decoder would silently replace invalid bytes.
	if !utf8.Valid(text) {
		return nil, nil, errNotUTF8
	}
	j := json.NewDecoder(bytes.NewReader(text))
	if t, err := j.Token(); err != nil || t != json.Delim('{') {
		return nil, nil, jsonError(j, text, err, "the line is not a JSON object")
	}
	values = map[string]any{}
	for j.More() {
		t, err := j.Token()
		name, ok := t.(string)
		if err != nil || !ok {
			return nil, nil, jsonError(j, text, err, "a key is not a string")
		}
		name = schemas.Composed(name)
		if _, twice := values[name]; twice {
			return nil, nil, fmt.Errorf("key %s appears twice", schemas.Quoted(name))
		}
		v, err := jsonvalue.Next(j, text)
		if err != nil {
			return nil, nil, fmt.Errorf("key %s: %w", schemas.Quoted(name), jsonError(j, text, err, ""))
		}
		names, values[name] = append(names, name), v
	}
	if _, err := j.Token(); err != nil {
		return nil, nil, jsonError(j, text, err, "the object is not closed")
	}
	if _, err := j.Token(); !errors.Is(err, io.EOF) {
		return nil, nil, fmt.Errorf("unexpected text after the object, at byte %d", j.InputOffset()+1)
	}
	return names, values, nil
}
