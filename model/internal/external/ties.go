package external

import (
	"slices"

	"choir.example/internal/encoding/safetensors"
)

// tiedTensors has all names of each tensor that has several, such as an embedding that is also the
// head.
type tiedTensors map[string][]string

// tiesOf reads the ties of a file. choir.py and save_model of safetensors note each in the
// metadata, as a further name whose value is the name of a tensor in the file.
func tiesOf(f *safetensors.File) tiedTensors {
	further := map[string][]string{}
	for alias, name := range f.Metadata {
		further[name] = append(further[name], alias)
	}
	tied := tiedTensors{}
	for _, t := range f.Tensors {
		if aliases := further[t.Name]; aliases != nil {
			names := slices.Concat(aliases, []string{t.Name})
			for _, name := range names {
				tied[name] = names
			}
		}
	}
	return tied
}

// matches reports whether a pattern matches any name of a tensor.
func (t tiedTensors) matches(patterns []string, name string) bool {
	return matches(patterns, name) ||
		slices.ContainsFunc(t[name], func(alias string) bool { return matches(patterns, alias) })
}
