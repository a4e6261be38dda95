package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// A row of feedback carries the digest of the prediction that it answers. The bucket of answers
// leads from that digest to the row's block. Its entries are only hints: a prediction is answered
// if the block has the row. So the bucket may lag behind a large change, and can be made again.
//
// Store.drift is the sum of hintSum over the bucket, less that over all rows. It is 0 when the two
// agree.

// digest is the digest of a prediction's id, row and place in a basket.
type digest = [16]byte

// answerKey returns the digest of a prediction's id.
func answerKey(id string) digest {
	h := sha256.Sum256([]byte("choir/feedback/v1|" + id))
	return digest(h[:])
}

// hintSum mixes a digest with a place.
func hintSum(d digest, place uint64) uint64 {
	return (binary.BigEndian.Uint64(d[:]) ^ place) * (binary.BigEndian.Uint64(d[8:])<<1 | 1)
}

// answersIn returns the sum of hintSum over the rows of an entry.
func answersIn(e entry) uint64 {
	if b, is := e.(*block); is {
		return b.answers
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

// hintFor returns the place of the block that may have an answer, 0 if there is none. The caller
// holds the edit lock.
func (s *Store) hintFor(d digest) (place uint64, err error) {
	if place, unsaved := s.journal.hints[d]; unsaved {
		return place, nil
	}
	err = s.view(func(tx *bbolt.Tx) error {
		place = placeOf(tx.Bucket(bucketAnswers).Get(d[:]))
		return nil
	})
	return place, err
}

// fewHints is the number of hints that one transaction removes. Each may cost a page of memory.
const fewHints = 512

// forgetAnswers removes hints with the commit, unless they are many: mendAnswers removes the rest.
func (c *change) forgetAnswers(answers ...digest) {
	for _, d := range answers {
		if _, changed := c.hints[d]; changed || len(c.hints) < fewHints {
			c.hints[d] = 0
		}
	}
}

// forgetAnswersOf is forgetAnswers for the rows of a block.
func (c *change) forgetAnswersOf(b *block) {
	var rows Batch
	if b.answers != 0 && len(c.hints) < fewHints && c.read(b.place, &rows) == nil {
		for i := range rows.Meta {
			c.forgetAnswers(rows.Meta[i].answer)
		}
	}
}

// hintDrift returns what the change's hints add to drift.
func (c *change) hintDrift() (drift uint64, err error) {
	for d, place := range c.hints {
		old, err := c.s.hintFor(d)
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
func putHints(tx *bbolt.Tx, hints map[digest]uint64) (err error) {
	all := tx.Bucket(bucketAnswers)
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

// loadDrift compares the bucket of answers with a state.
func (s *Store) loadDrift(tx *bbolt.Tx, st *state) error {
	s.drift = 0
	for _, b := range st.blocks {
		s.drift -= b.answers
	}
	return tx.Bucket(bucketAnswers).ForEach(func(k, v []byte) error {
		var d digest
		copy(d[:], k)
		s.drift += hintSum(d, placeOf(v))
		return nil
	})
}

// hint is an entry of the bucket of answers.
type hint struct {
	answer digest
	place  uint64
}

// Bounds of the memory that mendAnswers takes.
const (
	hintsInPass  = 1 << 17 // hints in memory
	hintsInWrite = 1 << 14 // neighbouring hints that one transaction looks at
)

// mendAnswers makes the bucket of answers agree with the rows, if it does not. It reads the
// feedback once for each range of digests. The caller holds the edit lock.
func (s *Store) mendAnswers() error {
	if s.drift == 0 {
		return nil
	}
	sn := s.snapshot(true)
	defer sn.Close()
	passes := 1
	if r := sn.state.feedback(); r != nil {
		passes = min(256, 1+(r.Rows+r.Hidden)/hintsInPass)
	}
	for pass := range passes {
		m := &mending{from: []byte{byte(256 * pass / passes)}, end: 256 * (pass + 1) / passes}
		if err := m.gather(sn); err != nil {
			return err
		}
		for m.from != nil {
			if err := s.update(m.write); err != nil {
				return err
			}
		}
	}
	s.drift = 0
	return nil
}

// mending is a pass of mendAnswers.
type mending struct {
	from    []byte // the first digest that is left to do; nil when done
	end     int    // digests of this pass start with a lower byte
	want    []hint // sorted, from `from` on
	damaged map[uint64]bool
}

// gather reads the answers in the range of the pass.
func (m *mending) gather(sn *Snapshot) error {
	var rows Batch
	m.damaged = map[uint64]bool{}
	for _, b := range sn.state.blocks {
		if b.answers == 0 {
			continue
		}
		if err := sn.read(b, &rows); errors.As(err, new(*rowError)) {
			m.damaged[b.place] = true
			continue
		} else if err != nil {
			return err
		}
		for i := range rows.Meta {
			if d := rows.Meta[i].answer; d != (digest{}) && d[0] >= m.from[0] && int(d[0]) < m.end {
				m.want = append(m.want, hint{d, b.place})
			}
		}
	}
	slices.SortFunc(m.want, func(a, b hint) int { return bytes.Compare(a.answer[:], b.answer[:]) })
	return nil
}

// write mends the next hints. Those of damaged blocks stay.
func (m *mending) write(tx *bbolt.Tx) (err error) {
	all := tx.Bucket(bucketAnswers)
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
			if order = bytes.Compare(k, m.want[0].answer[:]); k == nil || order > 0 {
				order, m.from = 1, m.want[0].answer[:]
			}
		}
		if m.from == nil || n == hintsInWrite {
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
		err = errors.Join(err, all.Put(h.answer[:], numberKey(h.place)))
	}
	return err
}

// recheckAnswers mends the bucket of answers, if it has changed since the store was opened.
func (s *Store) recheckAnswers(ctx context.Context) error {
	if err := s.lockEdits(ctx); err != nil {
		return err
	}
	defer func() { <-s.edits }()
	err := s.view(func(tx *bbolt.Tx) error { return s.loadDrift(tx, s.state.Load()) })
	if err != nil {
		return err
	}
	return s.mendAnswers()
}
