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

// objectColumns is the number of columns assumed for a JSON file, where the real number is not
// known in advance. It determines the memory limit of each column's profile.
const objectColumns = 64

// readObjects profiles a JSON Lines file.
func (d *drafter) readObjects(parser parse.Parser, r io.Reader) error {
	f, err := parser.OpenLines(r, d.name, &schemas.Schema{})
	if err != nil {
		return err
	}
	return d.readRows(func() error {
		text, err := f.NextRecord()
		if err != nil {
			return err
		}
		d.line = f.Line
		// Having too many columns makes the whole file invalid. Any other error only makes this row
		// invalid.
		if err = d.object(text); errors.Is(err, parse.ErrTooWide) {
			err = fmt.Errorf("%s:%d: %w", d.name, f.Line, err)
		} else if err != nil {
			err = validate.NewBadRow(d.name, f.Line, validate.CellError{Err: err})
		}
		return err
	})
}

// object parses one JSON object and adds its values to the column profiles. It adds nothing unless
// the whole object can be parsed.
func (d *drafter) object(text []byte) error {
	names, values, err := parse.Members(text)
	if err != nil {
		return err
	}
	d.joinMembers(names, values)
	d.inherits.fill(func(name string) (any, bool) {
		var p *profile
		if at, known := d.byName[name]; known {
			p = d.columns[at]
		}
		return values[name], p.isEmpty(values[name])
	}, func(name string, v any) {
		if _, present := values[name]; !present {
			names = append(names, name)
		}
		values[name] = v
	})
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
			return fmt.Errorf("too many distinct keys: %w", parse.ErrTooWide)
		}
		d.add(name, objectColumns)
		at = len(d.columns) - 1
	}
	p := d.columns[at]
	switch x := v.(type) {
	case nil:
	case string:
		p.observe(x)
	case json.Number:
		p.numbers = true
		p.observe(string(x))
	case float64:
		p.numbers, p.rounded = true, p.rounded || jsonvalue.IsInexactInteger(x)
		p.observe(strconv.FormatFloat(x, 'f', -1, 64))
	case bool:
		p.booleans = true
		p.observe(strconv.FormatBool(x))
	case []any:
		p.observeList(x)
	default:
		p.unusable = "the column contains JSON objects"
	}
	return nil
}

// observeList adds a list of ids to the profile as a space-separated string, the format of
// sequences in CSV.
func (p *profile) observeList(list []any) {
	p.lists = true
	texts := make([]string, len(list))
	for i, v := range list {
		x, ok := v.(float64)
		if !ok {
			p.unusable = "the column contains lists whose elements are not ids"
			return
		}
		texts[i] = strconv.FormatFloat(x, 'f', -1, 64)
	}
	p.observe(strings.Join(texts, " "))
}
