package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// A row of feedback carries the key of its prediction. The feedback index maps that key to the
// row's block. Its entries are only hints: a prediction has an outcome if the block has the row.
// So the index may lag behind a large transaction, and can be rebuilt.
//
// DB.hintDrift is the sum of hintSum over the bucket, less that over all rows. It is 0 when the two
// agree.

// FeedbackKey is the digest of a prediction's id, row and place in a basket.
type FeedbackKey = [16]byte

// FeedbackKeyOf returns the digest of a prediction's id.
func FeedbackKeyOf(id string) FeedbackKey {
	h := sha256.Sum256([]byte("choir/feedback/v1|" + id))
	return FeedbackKey(h[:])
}

// hintSum mixes a digest with a place.
func hintSum(d FeedbackKey, place uint64) uint64 {
	return (binary.BigEndian.Uint64(d[:]) ^ place) * (binary.BigEndian.Uint64(d[8:])<<1 | 1)
}

// hintSumOf returns the sum of hintSum over the rows of an entry.
func hintSumOf(e entry) uint64 {
	if b, is := e.(*Block); is {
		return b.hintSum
	}
	return 0
}

// placeOf returns the place in a hint, 0 for a missing or malformed one.
func placeOf(hint []byte) uint64 {
	if len(hint) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(hint)
}

// hintFor returns the place of the block that may have a key, 0 if there is none. The caller
// holds the edit lock.
func (db *DB) hintFor(d FeedbackKey) (place uint64, err error) {
	if place, unsaved := db.journal.hints[d]; unsaved {
		return place, nil
	}
	err = db.view(func(btx *bbolt.Tx) error {
		place = placeOf(btx.Bucket(bucketFeedback).Get(d[:]))
		return nil
	})
	return place, err
}

// FindFeedback returns the index of the stored row with a key in rows, or -1 if there is none. It
// reads the row's block unless rows holds it already. Call RepairFeedbackIndex first.
func (tx *Tx) FindFeedback(key FeedbackKey, rows *Rows) (int, error) {
	place, err := tx.db.hintFor(key)
	if err != nil || tx.Block(place) == nil {
		return -1, err
	}
	if rows.place != place {
		if err := tx.Read(place, rows); err != nil {
			return -1, err
		}
	}
	return slices.IndexFunc(rows.Meta, func(m Meta) bool { return m.feedbackKey == key }), nil
}

// RepairFeedbackIndex updates an index that lags behind the rows. The Tx must hold the lock.
func (tx *Tx) RepairFeedbackIndex() error { return tx.db.repairFeedbackIndex() }

// maxDroppedHints is the number of hints that one bbolt transaction removes. Each may cost a page
// of memory.
const maxDroppedHints = 512

// dropHints removes hints with the commit, unless they are many: repairFeedbackIndex removes the
// rest.
func (tx *Tx) dropHints(answers ...FeedbackKey) {
	for _, d := range answers {
		if _, changed := tx.hints[d]; changed || len(tx.hints) < maxDroppedHints {
			tx.hints[d] = 0
		}
	}
}

// dropHintsOf is dropHints for the rows of a block.
func (tx *Tx) dropHintsOf(b *Block) {
	var rows Rows
	if b.hintSum != 0 && len(tx.hints) < maxDroppedHints && tx.Read(b.Place, &rows) == nil {
		for i := range rows.Meta {
			tx.dropHints(rows.Meta[i].feedbackKey)
		}
	}
}

// hintDrift returns what the transaction's hints add to drift.
func (tx *Tx) hintDrift() (drift uint64, err error) {
	for d, place := range tx.hints {
		old, err := tx.db.hintFor(d)
		if err != nil {
			return 0, err
		}
		if old != 0 {
			drift -= hintSum(d, old)
		}
		if place != 0 {
			drift += hintSum(d, place)
		}
	}
	return drift, nil
}

// putHints writes hints, of which 0 removes.
func putHints(btx *bbolt.Tx, hints map[FeedbackKey]uint64) (err error) {
	all := btx.Bucket(bucketFeedback)
	for d, place := range hints {
		if place == 0 {
			err = all.Delete(d[:])
		} else {
			err = all.Put(d[:], numberKey(place))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// loadHintDrift compares the feedback index with a state.
func (db *DB) loadHintDrift(btx *bbolt.Tx, st *State) error {
	db.hintDrift = 0
	for _, b := range st.Blocks {
		db.hintDrift -= b.hintSum
	}
	return btx.Bucket(bucketFeedback).ForEach(func(k, v []byte) error {
		var d FeedbackKey
		copy(d[:], k)
		db.hintDrift += hintSum(d, placeOf(v))
		return nil
	})
}

// hint is an entry of the feedback index.
type hint struct {
	key   FeedbackKey
	place uint64
}

// Bounds of the memory that repairFeedbackIndex takes.
const (
	hintsPerPass  = 1 << 17 // hints in memory
	hintsPerWrite = 1 << 14 // neighbouring hints that one bbolt transaction looks at
)

// repairFeedbackIndex makes the feedback index agree with the rows, if it does not. It reads the
// feedback once for each range of digests. The caller holds the edit lock.
func (db *DB) repairFeedbackIndex() error {
	if db.hintDrift == 0 {
		return nil
	}
	sn := db.Pin()
	defer sn.Close()
	passes := 1
	if r := sn.state.Feedback(); r != nil {
		passes = min(256, 1+(r.Rows+r.Hidden)/hintsPerPass)
	}
	for pass := range passes {
		m := &hintRepair{from: []byte{byte(256 * pass / passes)}, end: 256 * (pass + 1) / passes}
		if err := m.gather(sn); err != nil {
			return err
		}
		for m.from != nil {
			if err := db.update(m.write); err != nil {
				return err
			}
		}
	}
	db.hintDrift = 0
	return nil
}

// hintRepair is a pass of repairFeedbackIndex.
type hintRepair struct {
	from    []byte // the first digest that is left to do; nil when done
	end     int    // digests of this pass start with a lower byte
	want    []hint // sorted, from `from` on
	damaged map[uint64]bool
}

// gather reads the keys in the range of the pass.
func (m *hintRepair) gather(sn *Snapshot) error {
	var rows Rows
	m.damaged = map[uint64]bool{}
	for _, b := range sn.state.Blocks {
		if b.hintSum == 0 {
			continue
		}
		if err := sn.ReadBlock(b, &rows); IsBlockError(err) {
			m.damaged[b.Place] = true
			continue
		} else if err != nil {
			return err
		}
		for i := range rows.Meta {
			if d := rows.Meta[i].feedbackKey; d != (FeedbackKey{}) && d[0] >= m.from[0] &&
				int(d[0]) < m.end {
				m.want = append(m.want, hint{d, b.Place})
			}
		}
	}
	slices.SortFunc(m.want, func(a, b hint) int { return bytes.Compare(a.key[:], b.key[:]) })
	return nil
}

// write repairs the next hints. Those of damaged blocks stay.
func (m *hintRepair) write(btx *bbolt.Tx) (err error) {
	all := btx.Bucket(bucketFeedback)
	var stale [][]byte
	var missing []hint
	cursor := all.Cursor()
	k, v := cursor.Seek(m.from)
	for n := 0; ; n++ {
		if k != nil && int(k[0]) >= m.end {
			k = nil
		}
		order := -1 // of the bucket's hint and the wanted one
		m.from = k
		if len(m.want) > 0 {
			if order = bytes.Compare(k, m.want[0].key[:]); k == nil || order > 0 {
				order, m.from = 1, m.want[0].key[:]
			}
		}
		if m.from == nil || n == hintsPerWrite {
			break
		}
		if order < 0 && !m.damaged[placeOf(v)] {
			stale = append(stale, k)
		}
		if order > 0 || order == 0 && placeOf(v) != m.want[0].place {
			missing = append(missing, m.want[0])
		}
		if order >= 0 {
			m.want = m.want[1:]
		}
		if order <= 0 {
			k, v = cursor.Next()
		}
	}
	m.from = bytes.Clone(m.from)
	for _, k := range stale {
		err = errors.Join(err, all.Delete(k))
	}
	for _, h := range missing {
		err = errors.Join(err, all.Put(h.key[:], numberKey(h.place)))
	}
	return err
}

// RecheckFeedbackIndex repairs the feedback index, if it has changed since the store was opened.
func (db *DB) RecheckFeedbackIndex(ctx context.Context) error {
	if err := db.lockEdits(ctx); err != nil {
		return err
	}
	defer func() { <-db.edits }()
	err := db.view(func(btx *bbolt.Tx) error { return db.loadHintDrift(btx, db.state.Load()) })
	if err != nil {
		return err
	}
	return db.repairFeedbackIndex()
}
