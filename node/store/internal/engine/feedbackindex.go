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

// A feedback row holds the true outcome of a prediction, together with the FeedbackKey that
// identifies the prediction. The feedback index maps each such key to the block that holds the row.
// Index entries are only hints: a lookup always checks that the block really contains the row. The
// index may therefore be out of date after a large transaction, and can be rebuilt.
//
// Two checksums show whether the index is out of date. One is computed from the index and the other
// from the feedback rows (see hintSum). DB.hintDrift is their difference, so it is 0 when the index
// matches the rows.

// FeedbackKey identifies a feedback row, which holds the true outcome of a prediction. It is a
// digest of the prediction id and the row's position within the prediction. If the outcome consists
// of several items (a basket), the digest also covers the item's position.
type FeedbackKey = [16]byte

// FeedbackKeyOf returns the FeedbackKey for a prediction id.
func FeedbackKeyOf(id string) FeedbackKey {
	h := sha256.Sum256([]byte("choir/feedback/v1|" + id))
	return FeedbackKey(h[:])
}

// hintSum returns a hash of one entry of the feedback index: a feedback key and the Block.Place of
// its block. The sum of these hashes is the index's checksum.
func hintSum(d FeedbackKey, place uint64) uint64 {
	return (binary.BigEndian.Uint64(d[:]) ^ place) * (binary.BigEndian.Uint64(d[8:])<<1 | 1)
}

// hintSumOf returns the checksum of a block's feedback keys (see hintSum). It returns 0 if the
// directory entry e is not a block.
func hintSumOf(e entry) uint64 {
	if b, is := e.(*Block); is {
		return b.hintSum
	}
	return 0
}

// placeOf decodes a value of the feedback index, which is a block's sequence number (Block.Place).
// It returns 0 if the value is missing or malformed.
func placeOf(hint []byte) uint64 {
	if len(hint) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(hint)
}

// hintFor looks up the key d in the feedback index. It returns the Block.Place of the block that
// may hold the key's row, or 0 if the key is not indexed. The caller must hold the edit lock.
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

// FindFeedback finds the feedback row with the given key. It loads the row's block into the buffer
// `rows`, unless the buffer already holds that block. It returns the row's index in the block, or
// -1 if there is no such row. Call RepairFeedbackIndex first.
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

// RepairFeedbackIndex brings the feedback index up to date with the rows. The transaction must hold
// the edit lock.
func (tx *Tx) RepairFeedbackIndex() error { return tx.db.repairFeedbackIndex() }

// maxDroppedHints is the maximum number of feedback index entries that one commit removes. Each
// removal can cost a page of memory.
const maxDroppedHints = 512

// dropHints schedules the given keys for removal from the feedback index when the transaction
// commits. Once the transaction has scheduled maxDroppedHints changes to the index, further keys
// are left in the index. They are removed later by repairFeedbackIndex.
func (tx *Tx) dropHints(answers ...FeedbackKey) {
	for _, d := range answers {
		if _, changed := tx.hints[d]; changed || len(tx.hints) < maxDroppedHints {
			tx.hints[d] = 0
		}
	}
}

// dropHintsOf schedules the keys of the rows in block b for removal from the feedback index.
func (tx *Tx) dropHintsOf(b *Block) {
	var rows Rows
	if b.hintSum != 0 && len(tx.hints) < maxDroppedHints && tx.Read(b.Place, &rows) == nil {
		for i := range rows.Meta {
			tx.dropHints(rows.Meta[i].feedbackKey)
		}
	}
}

// hintDrift returns how much the checksum of the feedback index will change when the transaction
// commits. The commit adds this amount to DB.hintDrift.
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

// putHints writes entries to the feedback index. The map gives the Block.Place for each feedback
// key. A value of 0 deletes the key from the index.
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

// loadHintDrift compares the checksum of the feedback index in the file with the checksum of the
// feedback rows in st. It stores the difference in db.hintDrift.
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

// Limits on the memory use of repairFeedbackIndex.
const (
	hintsPerPass  = 1 << 17 // approximate number of index entries held in memory at once
	hintsPerWrite = 1 << 14 // consecutive index entries processed in one bbolt transaction
)

// repairFeedbackIndex updates the feedback index if it does not match the rows. To bound memory
// use, it reads the feedback rows in several passes, one for each range of keys. The caller must
// hold the edit lock.
func (db *DB) repairFeedbackIndex() error {
	if db.hintDrift == 0 {
		return nil
	}
	if err := db.drain(); err != nil {
		return err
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

// hintRepair holds the state of one pass of repairFeedbackIndex. Each pass repairs the index
// entries for one range of feedback keys.
type hintRepair struct {
	from []byte // next key to process; nil when the pass is done
	end  int    // this pass covers only keys whose first byte is less than end
	// want holds the entries that the index should contain, sorted by key. Each entry is removed
	// from this list once it has been checked.
	want    []hint
	damaged map[uint64]bool
}

// gather reads the feedback rows, and stores their correct index entries in m.want. It covers only
// the range of keys that the current repair pass handles. It also records which blocks are damaged.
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

// write compares the next batch of stored index entries with the correct entries in m.want. It adds
// missing entries and deletes stale ones. Entries that point to a damaged block are kept, because
// that block's rows cannot be checked.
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
		// order is negative if the stored key k sorts before the next correct key (m.want[0]), 0 if
		// the two are equal, and positive otherwise.
		order := -1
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

// RecheckFeedbackIndex rereads the feedback index from the file, and repairs it if it does not
// match the rows. This catches damage that occurred after the store was opened.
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
