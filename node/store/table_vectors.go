package store

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/vectorcache"
)

// A text's vector reveals the text, so cached vectors lie in the store, and go with their rows.
// Each block has a value for each encoding, in which the text's hash finds a vector. So a vector
// outlasts changes of the other rows. Backups leave these values out.
//
// The value's name is ~vectors/ENCODING/PLACE/VERSION/CUT. VERSION is that of the block whose texts
// it has, all and no others, or else 0. CUT counts the rows with a text that was cut. So the
// directory alone tells what is left to do.
const (
	vectorsPrefix = LocalPrefix + "vectors/"
	encodingsName = LocalPrefix + "encodings" // the list of those that have such values
)

func encodingPrefix(e vectorcache.Encoding) string {
	sum := sha256.Sum256([]byte(e.Digest + e.Column))
	return fmt.Sprintf("%s%x/", vectorsPrefix, sum[:8])
}

func placePrefix(encoding string, place uint64) string {
	return encoding + strconv.FormatUint(place, 10) + "/"
}

// vectorsOf returns the value with a block's vectors, or nil. whole says that they are up to date.
func vectorsOf(st *State, encoding string, b *Block) (v *value, whole bool, cut int) {
	prefix := placePrefix(encoding, b.Place)
	i, _ := slices.BinarySearchFunc(st.values, prefix, compareName)
	if i == len(st.values) || !strings.HasPrefix(st.values[i].name, prefix) {
		return nil, false, 0
	}
	version, count, _ := strings.Cut(st.values[i].name[len(prefix):], "/")
	cut, _ = strconv.Atoi(count)
	return st.values[i], version == b.VersionTag(), cut
}

// Encodings returns those for which the table caches vectors.
func (t *Store) Encodings() []vectorcache.Encoding { return parseEncodings(t.Value(encodingsName)) }

// parseEncodings returns none for a damaged list. Their vectors are then made anew.
func parseEncodings(b []byte, err error) (all []vectorcache.Encoding) {
	if err != nil || json.Unmarshal(b, &all) != nil {
		return nil
	}
	return all
}

// ChangeEncodings lets edit change the list of encodings. It drops the vectors of all others.
func (t *Store) ChangeEncodings(
	ctx context.Context, edit func([]vectorcache.Encoding) []vectorcache.Encoding,
) error {
	if known := t.Encodings(); slices.Equal(known, edit(slices.Clone(known))) {
		return nil
	}
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	all := edit(parseEncodings(tx.Value(encodingsName)))
	tx.keepVectors(all)
	if err := tx.PutJSON(encodingsName, all); err != nil {
		return err
	}
	return tx.Commit()
}

// keepVectors removes the vectors of all encodings but some.
func (tx *change) keepVectors(of []vectorcache.Encoding) {
	var prefixes []string
	for _, e := range of {
		prefixes = append(prefixes, encodingPrefix(e))
	}
	for _, name := range tx.base.state.ValueNames(vectorsPrefix) {
		if !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			tx.RemoveValue(name)
		}
	}
}

// Unencoded returns the blocks whose vectors are not up to date, and what that means in rows.
func (sn *Snapshot) Unencoded(e vectorcache.Encoding) (blocks []int, p vectorcache.Progress) {
	prefix := encodingPrefix(e)
	for i, b := range sn.state.InOrder() {
		rows := sn.CountIn(i, Train) + sn.CountIn(i, Validation)
		p.Rows += rows
		if _, whole, cut := vectorsOf(sn.state, prefix, b); whole {
			p.Cut += cut
		} else if rows > 0 {
			blocks, p.Left = append(blocks, i), p.Left+rows
		}
	}
	return blocks, p
}

// Vectors returns the vectors that the store has now for the place of block i, also those that were
// saved after the snapshot. Damaged ones are missing. whole says that there is nothing to save.
func (sn *Snapshot) Vectors(i int, e vectorcache.Encoding) (_ vectorcache.Block, whole bool) {
	now := sn.db.snapshot(true)
	defer now.Close()
	v, whole, _ := vectorsOf(now.state, encodingPrefix(e), sn.state.InOrder()[i])
	b, err := v.read(nil, sn.db.readBlob)
	return vectorcache.Decode(b, e.Dim), whole && err == nil
}

// SaveVectors adds vectors to those of block i. It stores only those whose texts the block still
// has, and none of an encoding that the table does not list.
func (sn *Snapshot) SaveVectors(
	ctx context.Context, i int, e vectorcache.Encoding, more vectorcache.Block,
) error {
	tx, err := sn.db.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	b := tx.Block(sn.state.InOrder()[i].Place)
	if b == nil || !slices.ContainsFunc(parseEncodings(tx.Value(encodingsName)), e.Same) {
		return nil
	}
	if err := tx.putVectors(e, b, more, &Batch{}); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	select {
	case sn.db.changed <- struct{}{}: // a job may have waited for them
	default:
	}
	return nil
}

// putVectors writes a block's vectors anew: of the stored ones and some more, those of its texts.
// After an error the block has none.
func (tx *change) putVectors(
	e vectorcache.Encoding, b *Block, more vectorcache.Block, rows *Batch,
) error {
	prefix := encodingPrefix(e)
	old, _, _ := vectorsOf(tx.base.state, prefix, b)
	stored, _ := old.read(nil, tx.readBlob) // damaged vectors are made anew
	known := vectorcache.Decode(stored, e.Dim)
	maps.Copy(known, more)
	if old != nil {
		tx.RemoveValue(old.name)
	}
	at := tx.shape.Columns[e.Column]
	if at[1] == 0 {
		return errors.New("the table has no column " + ShortName(e.Column))
	}
	if err := tx.Read(b.Place, rows); err != nil {
		return err
	}
	kept, version, cut := vectorcache.Block{}, b.VersionTag(), 0
	for i, m := range rows.Meta {
		text := textvalue.TextOf(rows.Row(i)[at[0]:][:at[1]])
		key, used := vectorcache.KeyOf(text), text != "" && m.Part != Held && m.Hidden == 0
		switch v, has := known[key]; {
		case has:
			kept[key] = v
			if used && v.Cut {
				cut++
			}
		case used:
			version = "0"
		}
	}
	return tx.PutValue(fmt.Sprintf("%s%s/%d", placePrefix(prefix, b.Place), version, cut), kept.Encode())
}

// pruneVectors runs before a change commits. It removes the vectors of blocks that are gone. If the
// change destroys rows, it removes every vector whose text is gone, whichever change took that.
// Vectors never keep rows from being destroyed: where it cannot sift them, it drops them.
func (tx *change) pruneVectors() {
	base := tx.base.state
	if !KeepsTexts(base.Schema) || !tx.destroys && len(tx.written) == 0 {
		return
	}
	encodings := parseEncodings(tx.Value(encodingsName))
	for _, e := range encodings {
		for place, b := range tx.written {
			if b != nil {
				continue
			}
			for _, name := range base.ValueNames(placePrefix(encodingPrefix(e), place)) {
				tx.RemoveValue(name)
			}
		}
	}
	if !tx.destroys {
		return
	}
	sound, rows := map[string]bool{}, &Batch{}
	for _, e := range encodings {
		prefix := encodingPrefix(e)
		for _, b := range tx.Blocks() {
			switch v, whole, _ := vectorsOf(base, prefix, b); {
			case whole:
				sound[v.name] = true
			case v != nil && tx.hasRoomForVectors():
				_ = tx.putVectors(e, b, nil, rows) // see above
			}
		}
	}
	for _, name := range base.ValueNames(vectorsPrefix) {
		if _, changed := tx.values[name]; !changed && !sound[name] {
			tx.RemoveValue(name)
		}
	}
}

// hasRoomForVectors reports whether the disk has room beyond the reserve, which is for the rows.
func (tx *change) hasRoomForVectors() bool { return tx.db.CheckSpace(tx.bytes+FlushBytes) == nil }
