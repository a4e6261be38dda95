package products

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/encoding/canon"
	"choir.example/node/store/internal/table"
)

// shardCount is the number of values among which the products are divided. It is part of the stored
// format. With a million products, changing one rewrites about 400 KB.
const shardCount = 256

const layoutName = table.CataloguePrefix + "layout"

func shardName(shard int) string { return fmt.Sprintf("%s%02x", table.CataloguePrefix, shard) }

func shardOf(id []byte) int {
	h := fnv.New64a()
	h.Write(id)
	const golden = 0x9e3779b97f4a7c15 // spreads the last bytes of similar ids
	return int(h.Sum64() * golden >> 32 % shardCount)
}

// values is a snapshot or a transaction.
type values interface {
	Value(name string) ([]byte, error)
}

// stored reads a catalogue at one moment.
type stored struct {
	values values
	layout productfile.Layout
	// version6 holds the items of a stored list of unavailable items, by shard. The first change
	// moves them into the shards.
	version6 map[int][]entry
}

func openStored(v values, schema *schemas.Schema) (*stored, error) {
	s := &stored{values: v}
	if err := readJSON(v, layoutName, &s.layout); err != nil {
		return nil, err
	}
	var list unavailable.List
	if err := readJSON(v, table.UnavailableValue, &list); err != nil || list.Items == nil {
		return s, err
	}
	s.version6 = map[int][]entry{}
	ids := productfile.NewIDs(schema)
	for i, name := range list.Items {
		list.Items[i] = ids.Of(name)
	}
	slices.Sort(list.Items)
	for _, id := range slices.Compact(list.Items) {
		p := product{Row: productfile.Row{ID: id, Availability: productfile.Unavailable}}
		e := p.encode()
		s.version6[shardOf(e.id)] = append(s.version6[shardOf(e.id)], e)
	}
	return s, nil
}

func readJSON(v values, name string, into any) error {
	b, err := v.Value(name)
	if err == nil && b != nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("read the catalogue: %w", err)
	}
	return nil
}

// shard returns the entries of a shard, sorted by id.
func (s *stored) shard(shard int) ([]entry, error) {
	entries, err := readEntries(s.values, shardName(shard))
	if err != nil || s.version6[shard] == nil {
		return entries, err
	}
	var marked []entry
	for was, row := range join(entries, s.version6[shard]) {
		next, err := edit{apply: markAs}.change(was, row)
		if err != nil {
			return nil, err
		}
		marked = append(marked, next)
	}
	return marked, nil
}

// scan calls `each` for all entries.
func (s *stored) scan(each func(entry) error) error {
	for shard := range shardCount {
		entries, err := s.shard(shard)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := each(e); err != nil {
				return err
			}
		}
	}
	return nil
}

func readEntries(v values, name string) (entries []entry, err error) {
	b, err := v.Value(name)
	if err == nil {
		entries, err = decodeEntries(b)
	}
	if err != nil {
		return nil, fmt.Errorf("read the catalogue: %w", err)
	}
	return entries, nil
}

func decodeEntries(b []byte) (entries []entry, _ error) {
	r := canon.NewReader(b)
	for r.Err() == nil && r.Left() > 0 {
		entries = append(entries, entry{id: r.Bytes(), body: r.Bytes()})
	}
	return entries, r.Close()
}

func (e entry) appendTo(w *canon.Writer) {
	w.Bytes(e.id)
	w.Bytes(e.body)
}

// join pairs the entries of two lists that are sorted by id, and have no id twice. If a list lacks
// an id, its entry has no body.
func join(left, right []entry) iter.Seq2[entry, entry] {
	return func(yield func(entry, entry) bool) {
		for len(left)+len(right) > 0 {
			var id []byte
			if len(right) == 0 || len(left) > 0 && bytes.Compare(left[0].id, right[0].id) < 0 {
				id = left[0].id
			} else {
				id = right[0].id
			}
			if !yield(take(&left, id), take(&right, id)) {
				return
			}
		}
	}
}

// take removes and returns the first entry of a list if it has the id.
func take(list *[]entry, id []byte) entry {
	if len(*list) == 0 || !bytes.Equal((*list)[0].id, id) {
		return entry{id: id}
	}
	first := (*list)[0]
	*list = (*list)[1:]
	return first
}
