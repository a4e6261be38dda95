package infer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/encoding/jsonvalue"
)

// objectColumns is the assumed number of columns in JSON objects, which determines the memory for
// each.
const objectColumns = 64

// readObjects observes a file of JSON objects.
func (d *drafting) readObjects(p parse.Parser, r io.Reader) error {
	f, err := p.OpenLines(r, d.name, &schemas.Schema{})
	if err != nil {
		return err
	}
	return d.each(func() (int, schemas.Row, error) {
		text, err := f.NextRecord()
		if err != nil {
			return f.Line, nil, err
		}
		d.line = f.Line
		if err = d.object(text); errors.Is(err, parse.ErrTooWide) { // no row is to blame
			err = fmt.Errorf("%s:%d: %w", d.name, f.Line, err)
		} else if err != nil {
			err = validate.NewBadRow(d.name, f.Line, validate.Fault{Err: err})
		}
		return f.Line, nil, err
	})
}

// object observes one object after reading it completely.
func (d *drafting) object(text []byte) error {
	names, values, err := parse.Members(text)
	if err != nil {
		return err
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
			return fmt.Errorf("it is one too many: %w", parse.ErrTooWide)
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
