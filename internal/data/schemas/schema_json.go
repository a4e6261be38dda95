package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// schemaKeys lists the valid JSON keys of a schema and its columns. They are case-sensitive.
var schemaKeys = []string{
	"name", "columns", "label", "unit", "ignore", "image", "grow", "foldWidth", "noCustomers",
	"kind", "min", "max", "categories", "longTail", "required",
	"length", "buckets", "words", "characters", "seed", "hashed", "of", "by", "part",
	"counter", "timeOfDay",
	"owner", "open", "key", "shape", "aliases", "zone", "keep", "encoder", "digest", "dim",
	"oneOf", "filled", "duration", "since", "group", "inherit", "labelDelay",
	"baskets", "quantity", "cancelled", "shareable", "testSplit", "splitBy",
	"history", "number", "horizon", "step", "entity", "fromHistory", "logPredictions",
	"noneOf", "pending", "replaceGroups", "remarks", "session", "event", "purchase", "search",
	"totals", "plans", "count", "bits", "percent", "foldIds", "guests",
}

// checkKeys returns an error for JSON that encoding/json would silently accept: keys in the wrong
// case, duplicate keys, null values and trailing data.
func checkKeys(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if err := checkValue(d, 0); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected text after the JSON value")
	}
	return nil
}

// checkValue checks one JSON value recursively. A schema is nested at most four levels deep: the
// top-level object, the list of columns, a column and its list of categories.
func checkValue(d *json.Decoder, depth int) error {
	t, err := d.Token()
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}
	if t == nil {
		return errors.New("null is not allowed")
	}
	open, nested := t.(json.Delim)
	if !nested {
		return nil
	}
	if depth == 4 {
		return errors.New("the JSON is nested too deeply")
	}
	var seen []string
	for d.More() {
		if open == '{' {
			key, err := checkKey(d, seen)
			if err != nil {
				return err
			}
			seen = append(seen, key)
		}
		if err := checkValue(d, depth+1); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// ErrUnknownField is wrapped by errors about a schema key that this version of choir does not
// recognise.
var ErrUnknownField = errors.New("unknown field")

func checkKey(d *json.Decoder, seen []string) (string, error) {
	t, err := d.Token()
	if err != nil {
		return "", err
	}
	key, ok := t.(string)
	if !ok || !slices.Contains(schemaKeys, key) {
		return "", fmt.Errorf("%w %q", ErrUnknownField, key)
	}
	if slices.Contains(seen, key) {
		return "", fmt.Errorf("field %q is given twice", key)
	}
	return key, nil
}
