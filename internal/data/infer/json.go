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
func (d *drafter) readObjects(parser parse.Parser, r io.Reader) error {
	f, err := parser.OpenLines(r, d.name, &schemas.Schema{})
	if err != nil {
		return err
	}
	return d.readRows(func() (int, schemas.Row, error) {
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
func (d *drafter) object(text []byte) error {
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

func (d *drafter) member(name string, v any) error {
	at, known := d.byName[name]
	if !known {
		if len(d.columns) == schemas.MaxColumns {
			return fmt.Errorf("it is one too many: %w", parse.ErrTooWide)
		}
		d.add(name, objectColumns)
		at = len(d.columns) - 1
	}
	p := d.columns[at]
	switch x := v.(type) {
	case nil:
		return nil
	case string:
		return p.observe(x)
	case json.Number:
		p.numbers = true
		return p.observe(string(x))
	case float64:
		p.numbers, p.rounded = true, p.rounded || jsonvalue.IsInexactInteger(x)
		return p.observe(strconv.FormatFloat(x, 'f', -1, 64))
	case bool:
		p.booleans = true
		return p.observe(strconv.FormatBool(x))
	case []any:
		return p.observeList(x)
	}
	p.unusable = "it holds objects"
	return nil
}

// observeList observes a list of ids in the form that sequences have in CSV.
func (p *profile) observeList(list []any) error {
	p.lists = true
	texts := make([]string, len(list))
	for i, v := range list {
		x, ok := v.(float64)
		if !ok {
			p.unusable = "it holds lists of other things than ids"
			return nil
		}
		texts[i] = strconv.FormatFloat(x, 'f', -1, 64)
	}
	return p.observe(strings.Join(texts, " "))
}
