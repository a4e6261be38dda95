package table

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/node/store/internal/keyindex"
)

// sourcesName is the name of the value that holds a table's Sources.
const sourcesName = "sources"

// removesName is the name of an empty value. It exists once a file could remove rows merely by
// lacking them, until the table's imports have been deleted.
const removesName = "files remove rows"

// MaxSources is the maximum number of named sources in a table. A posted key is looked up in each.
const MaxSources = 1000

// Sources is what a table remembers of the tills and other systems that its rows come from.
type Sources struct {
	// Exports holds the owner's declaration for every source that was ever named, or has one.
	Exports map[records.Source]records.Exports `json:"exports,omitempty"`
}

// ReadSources decodes the table's sources, given a function that reads its values.
func ReadSources(value func(name string) ([]byte, error)) (Sources, error) {
	s := Sources{Exports: map[records.Source]records.Exports{}}
	b, err := value(sourcesName)
	if err != nil || b == nil {
		return s, err
	}
	return s, json.Unmarshal(b, &s)
}

// NoteSource records that rows come from a source. It replaces the source's declaration unless
// `exports` is empty. `removes` is true if the rows' file could remove others by lacking them. The
// transaction must hold the lock.
func (tx *Tx) NoteSource(source records.Source, exports records.Exports, removes bool) error {
	switch marked := tx.Base().ValueID(removesName) != 0; {
	case removes && !marked:
		if err := tx.PutValue(removesName, nil); err != nil {
			return err
		}
	case !removes && marked && len(tx.Base().Imports) == 0:
		tx.RemoveValue(removesName)
	}
	s, err := ReadSources(tx.Value)
	if err != nil {
		return err
	}
	declared, known := s.Exports[source]
	known = known || source <= records.DefaultSource
	if known && (exports == "" || exports == declared) {
		return nil
	}
	if !known && len(s.Exports) >= MaxSources {
		return fmt.Errorf("the table has %d sources, which is the maximum; a source is a till or "+
			"a system, not a file", len(s.Exports))
	}
	s.Exports[source] = exports
	return tx.PutJSON(sourcesName, s)
}

// Meeting returns the sources whose rows an incoming row of a source may meet, besides loose rows.
func (s Sources) Meeting(source records.Source) []records.Source {
	if source != records.Loose {
		return []records.Source{source}
	}
	all := []records.Source{records.DefaultSource}
	for named := range s.Exports {
		if named != records.DefaultSource {
			all = append(all, named)
		}
	}
	slices.Sort(all)
	return all
}

// IndexKey returns the entry of the key index that locates a source's row with a key. Loose rows
// and those of the default source share the key's own entry. The entries of one key differ only in
// their last bits, so they lie on the same page.
func IndexKey(key keyindex.Key, source records.Source) keyindex.Key {
	if source > records.DefaultSource {
		key.Low ^= uint32(source)
	}
	return key
}
