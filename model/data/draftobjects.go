package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
)

// objectColumns is the assumed number of columns in JSON objects, which determines the memory for
// each.
const objectColumns = 64

// readObjects observes a file of JSON objects.
func (d *drafting) readObjects(r io.Reader) error {
	f, err := d.how.openLines(r, d.name, &Schema{})
	if err != nil {
		return err
	}
	return d.each(func() (int, Row, error) {
		text, err := f.full()
		if err != nil {
			return f.line, nil, err
		}
		d.line = f.line
		if err = d.object(text); errors.Is(err, errTooWide) { // no row is to blame
			err = fmt.Errorf("%s:%d: %w", d.name, f.line, err)
		} else if err != nil {
			err = newBadRow(d.name, f.line, Fault{Err: err})
		}
		return f.line, nil, err
	})
}

// object observes one object after reading it completely.
func (d *drafting) object(text []byte) error {
	if !utf8.Valid(text) { // the decoder would replace such bytes
		return errNotUTF8
	}
	j := json.NewDecoder(bytes.NewReader(text))
	if t, err := j.Token(); err != nil || t != json.Delim('{') {
		return jsonError(j, err, "the line is not a JSON object")
	}
	var names []string
	values := map[string]any{}
	for j.More() {
		t, err := j.Token()
		name, ok := t.(string)
		if err != nil || !ok {
			return jsonError(j, err, "a key is not a string")
		}
		name = schemas.Composed(name)
		if _, twice := values[name]; twice {
			return fmt.Errorf("key %s is given twice", schemas.Quoted(name))
		}
		v, err := jsonvalue.Next(j, text)
		if err != nil {
			return fmt.Errorf("key %s: %w", schemas.Quoted(name), jsonError(j, err, ""))
		}
		names, values[name] = append(names, name), v
	}
	if _, err := j.Token(); err != nil {
		return jsonError(j, err, "the object is not closed")
	}
	if _, err := j.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("text after the object, at byte %d", j.InputOffset()+1)
	}
	for _, name := range names {
		if err := d.member(name, values[name]); err != nil {
			return fmt.Errorf("key %s: %w", schemas.Quoted(name), err)
		}
	}
	return nil
}

func (d *drafting) member(name string, v any) error {
	at, known := d.byName[name]
	if !known {
		if len(d.columns) == schemas.MaxColumns {
			return fmt.Errorf("it is one too many: %w", errTooWide)
		}
		d.add(name, objectColumns)
		at = len(d.columns) - 1
	}
	o := d.columns[at]
	switch x := v.(type) {
	case nil:
		return nil
	case string:
		return o.see(x)
	case json.Number:
		o.numbers = true
		return o.see(string(x))
	case float64:
		o.numbers, o.rounded = true, o.rounded || jsonvalue.Large(x)
		return o.see(strconv.FormatFloat(x, 'f', -1, 64))
	case bool:
		o.booleans = true
		return o.see(strconv.FormatBool(x))
	case []any:
		return o.seeList(x)
	}
	o.mixed = "it holds objects"
	return nil
}

// seeList observes a list of ids in the form that sequences have in CSV.
func (o *observed) seeList(list []any) error {
	o.lists = true
	texts := make([]string, len(list))
	for i, v := range list {
		x, ok := v.(float64)
		if !ok {
			o.mixed = "it holds lists of other things than ids"
			return nil
		}
		texts[i] = strconv.FormatFloat(x, 'f', -1, 64)
	}
	return o.see(strings.Join(texts, " "))
}
