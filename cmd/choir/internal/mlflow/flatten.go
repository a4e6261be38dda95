package mlflow

import (
	"bytes"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// Keys and values are truncated to these lengths, which all MLflow versions since 2.0 accept. The
// limit on keys leaves room for a prefix to be added later.
const (
	maxKey   = 240
	maxValue = 500
)

// flatten converts a value to JSON and returns its leaves under dotted keys, such as local.epochs.
// A list counts as one leaf. Empty strings and nulls are omitted.
func flatten(prefix string, value any) (leaves []pair) {
	text, _ := json.Marshal(value) // values that JSON cannot encode are skipped
	var fields map[string]json.RawMessage
	if bytes.HasPrefix(text, []byte("{")) && json.Unmarshal(text, &fields) == nil {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			leaves = append(leaves, flatten(strings.TrimPrefix(prefix+"."+key, "."), fields[key])...)
		}
		return leaves
	}
	leaf := string(text)
	_ = json.Unmarshal(text, &leaf) // unquotes strings, and leaves other values unchanged
	if leaf == "" || string(text) == "null" {
		return nil
	}
	if len(leaf) > maxValue {
		leaf = strings.ToValidUTF8(leaf[:maxValue-len("…")], "") + "…"
	}
	return []pair{{validKey(prefix), leaf}}
}

// validKey replaces the characters that MLflow rejects in a key with underscores, such as the @ in
// a trainer's metric recall@5. MLflow also requires a key to be a clean relative path.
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
