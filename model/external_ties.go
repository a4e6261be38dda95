package model

import (
	"encoding/json"
	"slices"
)

// ties has all names of each tensor that has several, such as an embedding that is also the head.
type ties map[string][]string

// tiesOf reads the ties of a file. choir.py and save_model of safetensors note each in the
// metadata, as a further name whose value is the name of a tensor in the file.
func tiesOf(file []byte, all []tensor) ties {
	further := map[string][]string{}
	for alias, name := range metadataOf(file) {
		further[name] = append(further[name], alias)
	}
	tied := ties{}
	for _, t := range all {
		if aliases := further[t.name]; aliases != nil {
			names := slices.Concat(aliases, []string{t.name})
			for _, name := range names {
				tied[name] = names
			}
		}
	}
	return tied
}

// matches reports whether a pattern matches any name of a tensor.
func (t ties) matches(patterns []string, name string) bool {
	return matches(patterns, name) ||
		slices.ContainsFunc(t[name], func(alias string) bool { return matches(patterns, alias) })
}

// metadataOf returns the metadata of a safetensors file that was read without an error.
func metadataOf(file []byte) map[string]string {
	var top struct {
		Metadata map[string]string `json:"__metadata__"`
	}
	header, _, _ := splitFile(file)
	_ = json.Unmarshal(header, &top) // values that are no strings say nothing to us
	return top.Metadata
}
