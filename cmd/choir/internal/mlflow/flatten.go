package mlflow

import (
	"bytes"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// Longer keys and values are cut. All versions of MLflow since 2.0 take these lengths, also with
// a prefix.
const (
	maxKey   = 240
	maxValue = 500
)

// flatten returns the leaves of a value's JSON, under keys such as local.epochs. A list is one
// leaf. Empty ones are left out.
func flatten(prefix string, value any) (leaves []pair) {
	text, _ := json.Marshal(value) // what JSON cannot hold is not reported
	var fields map[string]json.RawMessage
	if bytes.HasPrefix(text, []byte("{")) && json.Unmarshal(text, &fields) == nil {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			leaves = append(leaves, flatten(strings.TrimPrefix(prefix+"."+key, "."), fields[key])...)
		}
		return leaves
	}
	leaf := string(text)
	_ = json.Unmarshal(text, &leaf) // only a string loses its quotes
	if leaf == "" || string(text) == "null" {
		return nil
	}
	if len(leaf) > maxValue {
		leaf = strings.ToValidUTF8(leaf[:maxValue-len("…")], "") + "…"
	}
	return []pair{{validKey(prefix), leaf}}
}

// validKey replaces the characters that MLflow refuses in a key, as in a trainer's recall@5. A key
// must also be a clean relative path.
func validKey(key string) string {
	key = key[:min(len(key), maxKey)]
	clean := path.Clean(key) == key && key != "." && key[0] != '/' && !strings.HasPrefix(key, "..")
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' ||
			r == ' ' || clean && (r == '.' || r == '/') {
			return r
		}
		return '_'
	}, key)
}
