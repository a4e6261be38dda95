package modelimport

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// Layout maps the path of each object in a JSON file to a space-separated list of the object's
// known keys. A path is the chain of keys from the root, joined by dots; the root's path is "".
// Objects in an array have the path of the array. Objects whose path is not in the layout are not
// checked.
type Layout map[string]string

// AddJSON records the path of every key in the JSON file that the layout does not list. It stops
// silently at a syntax error, which the file's reader reports.
func (k *UnknownKeys) AddJSON(file []byte, layout Layout) {
	w := walker{Decoder: json.NewDecoder(bytes.NewReader(file)), unknown: k,
		known: map[string][]string{}}
	for path, keys := range layout {
		w.known[path] = strings.Fields(keys)
	}
	_ = w.value("", 0)
}

type walker struct {
	*json.Decoder
	known   map[string][]string
	unknown *UnknownKeys
	skipped json.RawMessage // buffer reused for skipping unchecked values
}

// value reads the next JSON value and records its unknown keys. depth is the number of arrays and
// objects that enclose the value.
func (w *walker) value(path string, depth int) error {
	// maxDepth limits the recursion into nested arrays. The limit skips no keys that need checking,
	// because no Layout describes objects at this depth.
	const maxDepth = 32
	known, checked := w.known[path]
	if !checked || depth > maxDepth {
		return w.Decode(&w.skipped)
	}
	open, err := w.Token()
	if err != nil || open != json.Delim('{') && open != json.Delim('[') {
		return err
	}
	for w.More() {
		inner := path
		if open == json.Delim('{') {
			token, err := w.Token()
			if err != nil {
				return err
			}
			key, _ := token.(string)
			inner = strings.TrimPrefix(path+"."+key, ".")
			if !slices.Contains(known, key) {
				w.unknown.Add(inner)
			}
		}
		if err := w.value(inner, depth+1); err != nil {
			return err
		}
	}
	_, err = w.Token()
	return err
}
