package store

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

// errKeyRemains matches the error of a commit that is durable, but could not destroy the old key.
var errKeyRemains = errors.New("the rows are removed; their key still exists, and the next start " +
	"destroys it")

// commit makes the change visible and durable, and ends it. After an error other than errKeyRemains
// nothing has changed.
func (c *change) commit() error {
	if c.done {
		return errors.New("the change has ended")
	}
	defer c.abort()
	if err := c.lock(context.Background()); err != nil || c.dry != nil {
		return err
	}
	if err := errors.Join(c.keepErasedOut(), c.hideSuspended(), c.uncoverCopies()); err != nil {
		return err
	}
	next, err := c.nextState()
	if err != nil {
		return err
	}
	wrap, err := c.wrappingKey(next)
	if err != nil {
		return err
	}
	added, removed := c.difference()
	if err := c.store(next, wrap, added, removed); err != nil {
		return err
	}
	c.publish(next, added, removed)
	if c.replayed { // Open goes on
		c.end()
		return nil
	}
	if err = c.s.finishDestruction(); err != nil {
		err = onlyIf(c.destroys, fmt.Errorf("%w: %w", errKeyRemains, err))
	}
	if c.also != nil { // a step of a conversion; Open tidies up after the last
		c.end()
		return err
	}
	_ = c.s.mendAnswers() // the next feedback tries again, and reports the error
	c.end()
	if c.destroys {
		c.s.tidy(1)
	} else {
		c.s.tidy(fewBlobs + 1)
	}
	return err
}

// wrappingKey returns the box for the directory of the next state, and names its key there.
func (c *change) wrappingKey(next *state) (*seal.Box, error) {
	if keepsTexts(next.schema) && !c.s.keys.texts {
		if err := c.s.exclusively(c.s.keys.markTexts); err != nil {
			return nil, err
		}
	}
	if c.destroys {
		next.key = next.key.next()
		if err := c.s.exclusively(func() error { return c.s.keys.renew(next.key) }); err != nil {
			return nil, err
		}
	}
	return c.s.keys.open(next.key.String())
}

// finishDestruction destroys the previous wrapping key, if it still exists.
func (s *Store) finishDestruction() error {
	return s.exclusively(func() error { return s.keys.finish(s.state.Load().key) })
}

// nextState returns the state after the change. The root's sum is still the old one.
func (c *change) nextState() (*state, error) {
	for _, a := range c.appenders {
		a.settle()
		if a.err != nil {
			return nil, a.err
		}
	}
	if err := c.recount(); err != nil {
		return nil, err
	}
	c.siftVectors()
	base := c.base.state
	if len(c.written) > 0 && c.findValue(shapeName(c.shape.id)) == nil {
		if err := c.put(shapeName(c.shape.id), c.shape.encoded); err != nil {
			return nil, err
		}
	}
	next := &state{root: base.root, version: base.version + 1, revision: base.revision,
		restores: base.restores, schema: c.schema, shape: c.shape, imports: c.allImports(),
		blocks: merge(base.blocks, c.written, comparePlace),
		values: merge(base.values, c.values, compareName)}
	next.lastBlob, next.lastPlace = c.s.lastBlob.Load(), c.s.lastPlace.Load()
	if len(c.written)+len(c.imports) > 0 || c.newSchema {
		next.revision++
	}
	if c.restore {
		next.restores++
	}
	for _, b := range c.written {
		if b != nil && c.staged[b.body.id] {
			b.body.born = next.version
		}
	}
	for _, v := range c.values {
		if v != nil {
			v.body.born = next.version
		}
	}
	return next, nil
}

// recount brings the records of imports up to date with their blocks, and numbers new imports.
func (c *change) recount() error {
	base := c.base.state
	for place, b := range c.written {
		if old := base.block(place); old != nil {
			if r := c.ownImport(old.owner); r != nil {
				r.addRows(old, -1)
			}
		}
		if b == nil {
			continue
		}
		r := c.ownImport(b.owner)
		if r == nil || b.visible()+int(b.hidden) != b.rows() {
			return errors.New("some rows have no import or no part")
		}
		r.addRows(b, 1)
		if old := base.block(place); old != nil && b.hidden > 0 && !bytes.Equal(b.marks, old.marks) {
			c.hides = true
		}
	}
	var order uint64
	if n := len(base.imports); n > 0 {
		order = base.imports[n-1].Order
	}
	for _, r := range c.added {
		order++
		r.Order = order
	}
	return nil
}

// merge returns a sorted list with changes, of which nil removes. It shares no memory with the list
// unless there are none.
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

// difference returns the entries that the change adds to the directory, and those that it removes.
// An entry that is replaced is in both.
func (c *change) difference() (added, removed []entry) {
	base := c.base.state
	added, removed = differ(added, removed, c.written, base.block)
	added, removed = differ(added, removed, c.imports, base.byID)
	return differ(added, removed, c.values, base.value)
}

func differ[K cmp.Ordered, E interface {
	comparable
	entry
}](added, removed []entry, changes map[K]E, before func(K) E) (_, _ []entry) {
	var none E
	for _, key := range slices.Sorted(maps.Keys(changes)) { // bbolt inserts fastest in order
		if old := before(key); old != none {
			removed = append(removed, old)
		}
		if e := changes[key]; e != none {
			added = append(added, e)
		}
	}
	return added, removed
}

// store makes the next state durable: in the journal, or else in the store's file.
func (c *change) store(next *state, wrap *seal.Box, added, removed []entry) error {
	drift, err := c.hintDrift()
	if err != nil {
		return err
	}
	for _, e := range removed {
		next.sum -= entrySum(e)
		drift += answersIn(e)
	}
	for _, e := range added {
		next.sum += entrySum(e)
		drift -= answersIn(e)
	}
	if c.replayed || c.writeJournal() {
		c.remember(added, removed)
	} else if err := c.checkpoint(next, wrap, added, removed); err != nil {
		return err
	}
	c.s.drift += drift
	return nil
}

// checkpoint writes what the journal has, the last blobs and the directory of the next state in one
// transaction.
func (c *change) checkpoint(next *state, wrap *seal.Box, added, removed []entry) error {
	toSeal, root, keep := slices.Values(added), c.s.sealRoot(next.root), c.keepsJournal()
	if c.destroys {
		toSeal = next.entries()
	}
	err := c.flush(func(tx *bbolt.Tx) error {
		if err := c.s.saveJournal(tx, wrap, keep); err != nil {
			return err
		}
		for _, e := range removed {
			if err := tx.Bucket(bucketDirectory).Delete([]byte(e.slot())); err != nil {
				return err
			}
		}
		for e := range toSeal {
			if err := putEntry(tx, wrap, e); err != nil {
				return err
			}
		}
		return errors.Join(putHints(tx, c.hints), c.putMeta(tx, root))
	})
	if err != nil {
		c.s.breakIfStored(root)
		return err
	}
	var box *seal.Box
	if keep {
		box = journalBox(wrap, root)
	}
	c.s.restartJournal(next.version, box)
	return nil
}

func putEntry(tx *bbolt.Tx, wrap *seal.Box, e entry) error {
	slot := e.slot()
	return tx.Bucket(bucketDirectory).Put([]byte(slot), wrap.Seal(entryPlace(slot), e.encode()))
}

func (c *change) putMeta(tx *bbolt.Tx, root []byte) error {
	meta := tx.Bucket(bucketMeta)
	err := meta.Put(metaRoot, root)
	if err == nil && (c.newSchema || c.s.journal.grown) {
		err = meta.Put(metaSchema, c.s.box.Seal(metaPlace(metaSchema), c.schema.Encode()))
	}
	if err == nil && c.also != nil {
		err = c.also(tx)
	}
	return err
}

// breakIfStored stops all use of the file if it has the root of a commit that reported an error, as
// after a failed sync. The state in memory is then wrong, and abort would delete rows.
func (s *Store) breakIfStored(root []byte) {
	_ = s.view(func(tx *bbolt.Tx) error {
		if bytes.Equal(tx.Bucket(bucketMeta).Get(metaRoot), root) {
			s.broken.Store(true)
		}
		return nil
	})
}

// publish shows the next state to readers, and retires the blobs that it lacks.
func (c *change) publish(next *state, added, removed []entry) {
	s, kept := c.s, map[uint64]bool{}
	for _, e := range added {
		if id := e.content().id; !c.staged[id] {
			kept[id] = true // only its marks have changed
		}
	}
	s.pins.Lock()
	s.state.Store(next)
	for _, e := range removed {
		if b := e.content(); b.id != 0 && !kept[b.id] {
			s.retired = append(s.retired, retiredBlob{b.id, b.born, next.version})
		}
	}
	if c.destroys || c.hides || c.repairs {
		s.endEra(ErrErased)
		s.era = newEra()
		if c.erases {
			s.erasures.Add(1)
		}
	}
	s.pins.Unlock()
	if next.revision != c.base.state.revision {
		select {
		case s.changed <- struct{}{}:
		default: // an earlier signal is still unread
		}
	}
}
