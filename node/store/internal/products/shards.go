package products

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/schemas"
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
	list   []string // the owner's list of unavailable items
	// listByShard holds the ids of the list, as entries with an empty body.
	listByShard [shardCount][]entry
}

func openStored(v values, schema *schemas.Schema) (s *stored, err error) {
	s = &stored{values: v}
	if err := readJSON(v, layoutName, &s.layout); err != nil {
		return nil, err
	}
	if s.list, err = readList(v, schema); err != nil {
		return nil, err
	}
	for _, id := range s.list {
		e := entry{id: []byte(id), body: []byte{}}
		shard := shardOf(e.id)
		s.listByShard[shard] = append(s.listByShard[shard], e)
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

// shard returns the entries of a shard as recommenders see them, sorted by id. The items on the
// owner's list are among them, and are unavailable.
func (s *stored) shard(shard int) ([]entry, error) {
	entries, err := readEntries(s.values, shardName(shard))
	if err != nil || s.listByShard[shard] == nil {
		return entries, err
	}
	var all []entry
	for e, onList := range join(entries, s.listByShard[shard]) {
		if onList.body != nil {
			p, err := e.decode()
			if err != nil {
				return nil, err
			}
			p.setUnavailable(true)
			e = p.encode()
		}
		all = append(all, e)
	}
	return all, nil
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
