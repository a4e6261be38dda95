package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// ErrKeyRemains means that a commit removed rows durably, but could not destroy the old key that
// protected them (the wrapping key). Commit returns it wrapped in another error.
var ErrKeyRemains = errors.New("the rows were removed, but their encryption key still exists; it " +
	"will be destroyed at the next start")

// Commit makes the transaction's changes visible and durable, and ends the transaction. If it
// returns an error other than ErrKeyRemains, nothing has changed. A transaction from DB.Join may
// only be queued when Commit returns; see Tx.Wait.
func (tx *Tx) Commit() error {
	defer tx.Abort()
	if err := tx.Lock(context.Background()); err != nil || tx.dry != nil {
		return err
	}
	next, err := tx.nextState()
	if err != nil {
		return err
	}
	wrap, err := tx.wrappingKey(next)
	if err != nil {
		return err
	}
	added, removed := tx.diff()
	if err := tx.persist(next, wrap, added, removed); err != nil {
		return err
	}
	// If Open is replaying the journal, skip the cleanup below. Open does that cleanup itself.
	if tx.replayed {
		tx.end()
		return nil
	}
	if err = tx.db.finishDestruction(); err != nil {
		err = onlyIf(tx.destroys, fmt.Errorf("%w: %w", ErrKeyRemains, err))
	}
	// If this commit is one step of a file format migration, skip the remaining cleanup. Open
	// cleans up after the last step.
	if tx.withCommit != nil {
		tx.end()
		return err
	}
	// The commit does not depend on this repair. The next write of feedback tries it again and
	// reports any error.
	_ = tx.db.repairFeedbackIndex()
	tx.end()
	switch {
	case tx.destroys:
		tx.db.collectQuietly(1)
	case tx.awaited == nil:
		tx.db.collectQuietly(fewBlobs + 1)
	case !tx.joined:
		return tx.Wait()
	}
	return err
}

// wrappingKey returns the key with which the commit encrypts the table's index. If the transaction
// destroys data, wrappingKey first creates a new encryption key and records its name in the new
// state (`next`).
func (tx *Tx) wrappingKey(next *State) (*seal.Box, error) {
	if tx.db.keys.outdated && len(tx.written) > 0 {
		// A full disk must not keep rows from being hidden or destroyed.
		if err := tx.db.exclusively(tx.db.keys.upgrade); err != nil && !tx.usesReserve {
			return nil, err
		}
	}
	if tx.destroys {
		next.key = next.key.next()
		err := tx.db.exclusively(func() error { return tx.db.keys.renew(next.key) })
		if err != nil {
			return nil, err
		}
	}
	return tx.db.keys.open(next.key.String())
}

// finishDestruction completes the cryptographic erasure of removed rows. It destroys the key that
// previously encrypted the table's index (the wrapping key), if that key still exists.
func (db *DB) finishDestruction() error {
	return db.exclusively(func() error { return db.keys.finish(db.state.Load().key) })
}

// nextState returns the state that results from the transaction. It does not update the checksum in
// the state's root record; Tx.persist does that.
func (tx *Tx) nextState() (*State, error) {
	for _, a := range tx.appenders {
		a.flush()
		if a.err != nil {
			return nil, a.err
		}
	}
	if err := tx.recount(); err != nil {
		return nil, err
	}
	tx.dropUnusedNumberingMark()
	base := tx.base.state
	if len(tx.written) > 0 && tx.findValue(shapeName(tx.shape.ID)) == nil {
		if err := tx.PutValue(shapeName(tx.shape.ID), tx.shape.encoded); err != nil {
			return nil, err
		}
	}
	next := &State{root: base.root, version: base.version + 1, Revision: base.Revision,
		restores: base.restores, Schema: tx.schema, Shape: tx.shape, Imports: tx.Imports(),
		Blocks: merge(base.Blocks, tx.written, comparePlace),
		values: merge(base.values, tx.values, compareName)}
	next.lastBlob, next.lastPlace = tx.db.lastBlob.Load(), tx.db.lastPlace.Load()
	if len(tx.written)+len(tx.imports) > 0 || tx.newSchema {
		next.Revision++
	}
	if tx.restore {
		next.restores++
	}
	for _, b := range tx.written {
		if b != nil && tx.ownBlobs[b.body.id] {
			b.body.born = next.version
		}
	}
	for _, v := range tx.values {
		if v != nil {
			v.body.born = next.version
		}
	}
	return next, nil
}

// recount updates the row counts in the import records to match the blocks that the transaction
// changed. It also gives each new import its sequence number (ImportRecord.Order).
func (tx *Tx) recount() error {
	base := tx.base.state
	for place, b := range tx.written {
		if old := base.Block(place); old != nil {
			if r := tx.EditImport(old.ImportID); r != nil {
				r.addRows(old, -1)
			}
		}
		if b == nil {
			continue
		}
		r := tx.EditImport(b.ImportID)
		if r == nil || !b.AllAssigned() {
			return errors.New("some rows are not assigned to an import or to a split")
		}
		r.addRows(b, 1)
		if old := base.Block(place); old != nil && b.hidden > 0 &&
			!bytes.Equal(b.marks, old.marks) {
			tx.hides = true
		}
	}
	var order uint64
	if n := len(base.Imports); n > 0 {
		order = base.Imports[n-1].Order
	}
	for _, r := range tx.added {
		order = max(order+1, r.Order) // a restored import keeps its number, which origins refer to
		r.Order = order
	}
	return nil
}

// merge returns the result of applying changes to a sorted list. A nil change removes the element.
// The result is a new slice unless changes is empty.
func merge[K cmp.Ordered, E any](list []*E, changes map[K]*E, compare func(*E, K) int) []*E {
	if len(changes) == 0 {
		return list
	}
	merged := make([]*E, 0, len(list)+len(changes))
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		i, found := slices.BinarySearchFunc(list, key, compare)
		merged = append(merged, list[:i]...)
		list = list[i:]
		if found {
			list = list[1:]
		}
		if e := changes[key]; e != nil {
			merged = append(merged, e)
		}
	}
	return append(merged, list...)
}

// diff returns the entries that the transaction adds to and removes from the table's index. A
// replaced entry appears in both lists.
func (tx *Tx) diff() (added, removed []entry) {
	base := tx.base.state
	added, removed = differ(added, removed, tx.written, base.Block)
	added, removed = differ(added, removed, tx.imports, base.Import)
	return differ(added, removed, tx.values, base.value)
}

func differ[K cmp.Ordered, E interface {
	comparable
	entry
}](added, removed []entry, changes map[K]E, before func(K) E) (_, _ []entry) {
	var none E
	for _, key := range slices.Sorted(maps.Keys(changes)) { // bbolt is fastest with sorted inserts
		if old := before(key); old != none {
			removed = append(removed, old)
		}
		if e := changes[key]; e != none {
			added = append(added, e)
		}
	}
	return added, removed
}

// persist queues the new state (`next`) for the journal if possible. Otherwise it writes the state
// to the bbolt file and publishes it.
func (tx *Tx) persist(next *State, wrap *seal.Box, added, removed []entry) error {
	drift, err := tx.hintDrift()
	if err != nil {
		return err
	}
	for _, e := range removed {
		next.sum -= entrySum(e)
		drift += hintSumOf(e)
	}
	for _, e := range added {
		next.sum += entrySum(e)
		drift -= hintSumOf(e)
	}
	switch {
	case tx.replayed:
		tx.keepInMemory(added, removed)
		tx.publish(next, added, removed)
	case !tx.enqueue(next, added, removed):
		if err := tx.db.drain(); err != nil {
			return err
		}
		tx.awaited = nil
		if err := tx.checkpoint(next, wrap, added, removed); err != nil {
			return err
		}
		tx.publish(next, added, removed)
	}
	tx.db.hintDrift += drift
	return nil
}

// checkpoint saves the new state (`next`) to the bbolt file in a single bbolt transaction. It first
// writes the earlier changes that exist only in the journal. It then writes the unsaved blobs and
// the index entries of tx.
func (tx *Tx) checkpoint(next *State, wrap *seal.Box, added, removed []entry) error {
	toSeal, root, keep := slices.Values(added), tx.db.sealRoot(next.root), tx.keepsJournal()
	if tx.destroys {
		toSeal = next.entries()
	}
	err := tx.flush(func(btx *bbolt.Tx) error {
		if err := tx.db.saveJournal(btx, wrap, keep); err != nil {
			return err
		}
		for _, e := range removed {
			if err := btx.Bucket(bucketDirectory).Delete([]byte(e.slot())); err != nil {
				return err
			}
		}
		for e := range toSeal {
			if err := putEntry(btx, wrap, e); err != nil {
				return err
			}
		}
		return errors.Join(putHints(btx, tx.hints), tx.putMeta(btx, wrap, root))
	})
	if err != nil {
		tx.db.breakIfStored(root)
		return err
	}
	var box *seal.Box
	if keep {
		box = journalBox(wrap, root)
	}
	tx.db.restartJournal(next.version, box)
	return nil
}

func putEntry(btx *bbolt.Tx, wrap *seal.Box, e entry) error {
	slot := e.slot()
	return btx.Bucket(bucketDirectory).Put([]byte(slot), wrap.Seal(entryPlace(slot), e.encode()))
}

func (tx *Tx) putMeta(btx *bbolt.Tx, wrap *seal.Box, root []byte) error {
	meta := btx.Bucket(bucketMeta)
	err := meta.Put(metaRoot, root)
	if err == nil && tx.schema != nil && (tx.newSchema || tx.db.journal.grown || tx.destroys) {
		err = meta.Put(metaSchema, tx.db.sealSchema(wrap, tx.schema))
	}
	if err == nil && tx.withCommit != nil {
		err = tx.withCommit(btx)
	}
	return err
}

// breakIfStored is called after a commit has returned an error. The commit may have reached the
// file anyway, for example if only the sync failed. breakIfStored detects this by looking for the
// commit's root record in the file. If the record is there, the in-memory state is out of date, so
// breakIfStored marks the database as broken. This prevents Abort from deleting the committed rows.
func (db *DB) breakIfStored(root []byte) {
	_ = db.view(func(btx *bbolt.Tx) error {
		if bytes.Equal(btx.Bucket(bucketMeta).Get(metaRoot), root) {
			db.broken.Store(true)
		}
		return nil
	})
}

// publish makes the next state visible to readers. Blobs that this state no longer references are
// queued for deletion.
func (tx *Tx) publish(next *State, added, removed []entry) {
	db, kept := tx.db, map[uint64]bool{}
	for _, e := range added {
		if id := e.content().id; !tx.ownBlobs[id] {
			// The transaction only changed which of the block's rows are hidden from readers. The
			// new version of the block reuses the old blob, so that blob must not be deleted.
			kept[id] = true
		}
	}
	db.pins.Lock()
	db.state.Store(next)
	for _, e := range removed {
		if b := e.content(); b.id != 0 && !kept[b.id] {
			db.retired = append(db.retired, retiredBlob{b.id, b.born, next.version})
		}
	}
	if tx.destroys || tx.hides || tx.repairs {
		db.endEpoch(ErrErased)
		db.epoch = newEpoch()
		if tx.erases {
			db.erasures.Add(1)
		}
	}
	db.pins.Unlock()
	if next.Revision != tx.base.state.Revision {
		db.NotifyChanged()
	}
	if tx.onPublish != nil {
		tx.onPublish()
	}
}
