package table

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
	"choir.example/node/store/internal/engine"
)

// An embedding vector can reveal the text that it was computed from, so cached vectors are kept in
// the store and destroyed with their rows. For each block and text encoding, the store holds one
// named value, which maps the hash of each text to its vector. A vector therefore stays valid when
// other rows of the block change. Backups omit these values.
//
// Each value has a name of the form ~vectors/ENCODING/PLACE/VERSION/CUT:
//
//   - PLACE is the Block.Place.
//   - VERSION is the block's version if the value has vectors for exactly the texts of that
//     version. Otherwise it is 0.
//   - CUT is the number of rows whose text was truncated.
//
// The names alone therefore show which blocks still need encoding.
const (
	VectorsPrefix = engine.LocalPrefix + "vectors/"
	encodingsName = engine.LocalPrefix + "encodings" // lists the encodings that have cached vectors
)

func encodingPrefix(e vectorcache.Encoding) string {
	sum := sha256.Sum256([]byte(e.Digest + e.Column))
	return fmt.Sprintf("%s%x/", VectorsPrefix, sum[:8])
}

func placePrefix(encoding string, place uint64) string {
	return encoding + strconv.FormatUint(place, 10) + "/"
}

// vectorsOf returns the name under which a block's embedding vectors are stored, or "" if the block
// has no vectors. It also reports whether the vectors are up to date (`whole`), and how many of the
// block's texts were truncated (`cut`).
func vectorsOf(
	st *engine.State, encoding string, b *engine.Block,
) (name string, whole bool, cut int) {
	prefix := placePrefix(encoding, b.Place)
	names := st.ValueNames(prefix)
	if len(names) == 0 {
		return "", false, 0
	}
	version, count, _ := strings.Cut(names[0][len(prefix):], "/")
	cut, _ = strconv.Atoi(count)
	return names[0], version == b.VersionTag(), cut
}

// Encodings returns the text encodings for which the table caches vectors.
func (t *Table) Encodings() []vectorcache.Encoding { return parseEncodings(t.Value(encodingsName)) }

// Encodings is like Table.Encodings, but includes the transaction's changes.
func (tx *Tx) Encodings() []vectorcache.Encoding { return parseEncodings(tx.Value(encodingsName)) }

// parseEncodings decodes the list of encodings. It returns nil if the list is damaged, which causes
// the vectors to be recomputed.
func parseEncodings(b []byte, err error) (all []vectorcache.Encoding) {
	if err != nil || json.Unmarshal(b, &all) != nil {
		return nil
	}
	return all
}

// ChangeEncodings calls `edit` to modify the table's list of text encodings. It removes the cached
// vectors of encodings that are no longer in the list.
func (t *Table) ChangeEncodings(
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
	all := edit(tx.Encodings())
	tx.keepVectors(all)
	if err := tx.PutJSON(encodingsName, all); err != nil {
		return err
	}
	return tx.Commit()
}

// keepVectors keeps the cached embedding vectors of the given text encodings, and removes all
// others.
func (tx *Tx) keepVectors(of []vectorcache.Encoding) {
	var prefixes []string
	for _, e := range of {
		prefixes = append(prefixes, encodingPrefix(e))
	}
	for _, name := range tx.Base().ValueNames(VectorsPrefix) {
		if !slices.ContainsFunc(prefixes,
			func(p string) bool { return strings.HasPrefix(name, p) }) {
			tx.RemoveValue(name)
		}
	}
}

// Unencoded returns the blocks whose vectors are not up to date, and the encoding progress in rows.
// Rows that wait for their outcome count too, because private jobs may use them already.
func Unencoded(st *engine.State, e vectorcache.Encoding) (blocks []int, p vectorcache.Progress) {
	prefix := encodingPrefix(e)
	for i, b := range st.InOrder() {
		rows := b.CountIn(engine.Train) + b.CountIn(engine.Validation) + b.Waiting()
		p.Rows += rows
		if _, whole, cut := vectorsOf(st, prefix, b); whole {
			p.Cut += cut
		} else if rows > 0 {
			blocks, p.Left = append(blocks, i), p.Left+rows
		}
	}
	return blocks, p
}

// Vectors returns the embedding vectors that are cached for a block of rows. `whole` is true if no
// vector is missing.
func (t *Table) Vectors(
	of *engine.Block, e vectorcache.Encoding,
) (_ vectorcache.Block, whole bool) {
	now := t.Pin()
	defer now.Close()
	name, whole, _ := vectorsOf(now.State(), encodingPrefix(e), of)
	b, err := now.Value(name)
	return vectorcache.Decode(b, e.Dim), whole && err == nil
}

// SaveVectors adds embedding vectors to a block's cache. `place` is the block's sequence number
// (Block.Place). Vectors whose texts are no longer in the block are discarded.
func (t *Table) SaveVectors(
	ctx context.Context, place uint64, e vectorcache.Encoding, more vectorcache.Block,
) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	b := tx.Block(place)
	if b == nil || !slices.ContainsFunc(tx.Encodings(), e.Same) {
		return nil
	}
	if err := tx.putVectors(e, b, more, &engine.Rows{}); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	t.NotifyChanged() // a job may be waiting for these vectors
	return nil
}

// putVectors merges new vectors (more) into a block's cached vectors, and keeps only the vectors
// whose texts are in the block. After an error the block has no cached vectors.
func (tx *Tx) putVectors(
	e vectorcache.Encoding, b *engine.Block, more vectorcache.Block, rows *engine.Rows,
) error {
	prefix := encodingPrefix(e)
	old, _, _ := vectorsOf(tx.Base(), prefix, b)
	// Ignore a read error. Damaged vectors are treated as missing, and are computed again later.
	stored, _ := tx.table.Value(old)
	known := vectorcache.Decode(stored, e.Dim)
	maps.Copy(known, more)
	if old != "" {
		tx.RemoveValue(old)
	}
	at := tx.Shape().Columns[e.Column]
	if at[1] == 0 {
		return errors.New("the table has no column " + ShortName(e.Column))
	}
	if err := tx.Read(b.Place, rows); err != nil {
		return err
	}
	kept, version, cut := vectorcache.Block{}, b.VersionTag(), 0
	for i, m := range rows.Meta {
		text := textvalue.TextOf(rows.Row(i)[at[0]:][:at[1]])
		key, used := vectorcache.KeyOf(text), text != "" && m.Part != engine.Held && m.Hidden == 0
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
	return tx.PutValue(fmt.Sprintf("%s%s/%d", placePrefix(prefix, b.Place), version, cut),
		kept.Encode())
}

// pruneVectors removes cached embedding vectors before a transaction commits. It removes the
// vectors of dropped blocks. If the transaction destroys rows, it also removes every vector whose
// text is no longer stored, even if an earlier transaction removed that text.
//
// A problem with the cache must never prevent rows from being destroyed. If a block's vectors
// cannot be filtered, all of them are therefore removed.
func (tx *Tx) pruneVectors() {
	base, dropped := tx.Base(), tx.Dropped()
	if !engine.KeepsTexts(base.Schema) || !tx.Destroys() && len(dropped) == 0 {
		return
	}
	encodings := tx.Encodings()
	for _, e := range encodings {
		for _, place := range dropped {
			for _, name := range base.ValueNames(placePrefix(encodingPrefix(e), place)) {
				tx.RemoveValue(name)
			}
		}
	}
	if !tx.Destroys() {
		return
	}
	sound, rows := map[string]bool{}, &engine.Rows{}
	for _, e := range encodings {
		prefix := encodingPrefix(e)
		for _, b := range tx.Blocks() {
			switch name, whole, _ := vectorsOf(base, prefix, b); {
			case whole:
				sound[name] = true
			case name != "" && tx.HasRoom():
				// The error can be ignored, because a failed putVectors removes all of the block's
				// cached vectors.
				_ = tx.putVectors(e, b, nil, rows)
			}
		}
	}
	for _, name := range base.ValueNames(VectorsPrefix) {
		if !tx.ValueChanged(name) && !sound[name] {
			tx.RemoveValue(name)
		}
	}
}
