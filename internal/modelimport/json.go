package modelimport

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// Layout has the known keys of a JSON file's objects, with spaces between them. An object's path is
// its keys from the top with dots between them, and "" for the top itself. The objects in a list
// have the list's path. Objects whose path is not in the layout may have any keys.
type Layout map[string]string

// AddJSON adds the paths of the keys that the layout lacks. It stops at a syntax error, which is
// for the file's reader to report.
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
	skipped json.RawMessage // reused for each value that is not checked
}

// value reads the next value, which lies within depth lists and objects.
func (w *walker) value(path string, depth int) error {
	const maxDepth = 32 // more than any layout has; lists may nest without end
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
