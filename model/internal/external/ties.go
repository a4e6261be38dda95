package external

import (
	"maps"
	"slices"

	"choir.example/internal/encoding/safetensors"
)

// tiedTensors maps each name of a tied tensor to all names of that tensor. An example is an
// embedding that shares its weights with the output layer.
type tiedTensors map[string][]string

// tiesOf returns the tied tensors of a file. Both choir.py and safetensors' save_model record a tie
// as a metadata entry that maps an alias to the name of a tensor in the file, or in `frozen`.
func tiesOf(f *safetensors.File, frozen map[string]string) tiedTensors {
	further := map[string][]string{}
	for alias, name := range f.Metadata {
		further[name] = append(further[name], alias)
	}
	tied := tiedTensors{}
	all := slices.Sorted(maps.Keys(frozen))
	for _, t := range f.Tensors {
		all = append(all, t.Name)
	}
	for _, tensor := range all {
		if aliases := further[tensor]; aliases != nil {
			names := slices.Concat(aliases, []string{tensor})
			for _, name := range names {
				tied[name] = names
			}
		}
	}
	return tied
}

// matches reports whether any of the patterns matches the tensor's name or one of its aliases.
func (t tiedTensors) matches(patterns []string, name string) bool {
	return matches(patterns, name) ||
		slices.ContainsFunc(t[name], func(alias string) bool { return matches(patterns, alias) })
}
