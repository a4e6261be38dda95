package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/model/data"

	"go.etcd.io/bbolt"
)

// Outcome is what really happened for one row of a prediction.
type Outcome struct {
	ID string // of the prediction and its row
	// The row with its label. A basket has it once for each item; only the labels differ.
	Rows   []data.Row
	Basket bool // further items may come later
}

// Taken says what AddOutcomes has changed.
type Taken struct {
	Added     [][]data.Row // for each outcome, its new rows as they are stored
	Corrected int          // number of rows that got another label or were removed
	// all rows of the outcomes that changed, as they were and as they are
	Before, After []data.Row
}

// AddOutcomes stores outcomes as training rows of the import FeedbackID, all of them or none. It
// skips those that it has already, so a caller may repeat itself. Further items of a basket get the
// inputs of its first item.
//
// Without replace, the error is ErrAnswered if nothing is new, or if an outcome that is no basket
// contradicts an earlier one. With replace, each outcome takes the place of the earlier one.
func (s *Store) AddOutcomes(outcomes []Outcome, replace bool, at time.Time) (Taken, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	plan, err := s.planOutcomes(outcomes, replace)
	if err == nil && len(plan.writes)+len(plan.removed) > 0 {
		err = s.carryOut(plan, at)
	}
	if err != nil {
		return Taken{}, fmt.Errorf("add feedback to %s: %w", s.path, err)
	}
	return plan.Taken, nil
}

// feedbackPlan is a change of the feedback.
type feedbackPlan struct {
	Taken
	schema  *data.Schema
	writes  []answer
	removed []answer
}

// answer is a row of the feedback.
type answer struct {
	key []byte // in the bucket of answers
	n   int    // number of the row; 0 for a new one
	row data.Row
}

// itemKey is the key of row i of an outcome, from 0. Keys count the items instead of naming them,
// because they are not encrypted.
func itemKey(id string, i int) []byte {
	if i > 0 {
		id = fmt.Sprintf("%s#%d", id, i+1)
	}
	return answerKey(id)
}

func (s *Store) planOutcomes(outcomes []Outcome, replace bool) (*feedbackPlan, error) {
	plan, seen := &feedbackPlan{schema: s.Schema()}, map[string]bool{}
	if plan.schema == nil {
		return nil, fmt.Errorf("%w; set one first", ErrNoSchema)
	}
	err := s.view(func(tx *bbolt.Tx) error {
		for _, o := range outcomes {
			if err := o.check(plan.schema, seen); err != nil {
				return err
			}
			known, err := s.answersTo(tx, o.ID)
			if err == nil {
				err = plan.add(o, known, replace)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && !replace && len(plan.writes) == 0 {
		err = ErrAnswered
	}
	return plan, err
}

// check returns an error for an outcome that cannot be stored. It adds its id to seen.
func (o *Outcome) check(schema *data.Schema, seen map[string]bool) error {
	switch {
	case o.ID == "":
		return errors.New("the prediction has no id")
	case seen[o.ID]:
		return fmt.Errorf("two outcomes for %s", o.ID)
	case len(o.Rows) == 0 || len(o.Rows) > 1 && !o.Basket:
		return fmt.Errorf("%d rows for %s, want one, or a basket", len(o.Rows), o.ID)
	}
	seen[o.ID] = true
	for _, row := range o.Rows {
		if _, err := schema.EncodeRow(row); err != nil {
			return err
		}
	}
	return nil
}

// answersTo returns the stored rows of an outcome. The caller holds mu.
func (s *Store) answersTo(tx *bbolt.Tx, id string) (known []answer, err error) {
	h := s.feedback()
	for h != nil {
		a := answer{key: itemKey(id, len(known))}
		n := tx.Bucket(bucketAnswers).Get(a.key)
		if len(n) != 8 {
			break
		}
		a.n = int(binary.BigEndian.Uint64(n))
		sealed := tx.Bucket(bucketRows).Bucket([]byte(h.ID)).Get(n)
		if a.row, err = h.openRow(s.Schema(), a.n, sealed); err != nil {
			return nil, err
		}
		known = append(known, a)
	}
	return known, nil
}

// add plans the way from the known rows of an outcome to the wanted ones.
func (p *feedbackPlan) add(o Outcome, known []answer, replace bool) error {
	at, inputs := p.schema.LabelPlace(), o.Rows[0]
	var labels []float64
	for _, a := range known {
		if inputs = a.row; !replace {
			labels = append(labels, a.row[at])
		}
	}
	for _, row := range o.Rows {
		if !slices.Contains(labels, row[at]) {
			labels = append(labels, row[at])
		}
	}
	if len(labels) > 1 && !o.Basket {
		return ErrAnswered
	}
	var added, after []data.Row
	corrected := p.Corrected
	for i, label := range labels {
		a := answer{key: itemKey(o.ID, i), row: slices.Clone(inputs)}
		switch a.row[at], after = label, append(after, a.row); {
		case i >= len(known):
			added = append(added, a.row)
		case known[i].row[at] != label:
			a.n, p.Corrected = known[i].n, p.Corrected+1
		default:
			continue
		}
		p.writes = append(p.writes, a)
	}
	surplus := known[min(len(labels), len(known)):]
	p.Added, p.removed = append(p.Added, added), append(p.removed, surplus...)
	if p.Corrected += len(surplus); p.Corrected > corrected || len(added) > 0 {
		for _, a := range known {
			p.Before = append(p.Before, a.row)
		}
		p.After = append(p.After, after...)
	}
	return nil
}

// carryOut changes the feedback in one transaction.
func (s *Store) carryOut(p *feedbackPlan, at time.Time) error {
	next, err := s.nextFeedback(p.schema)
	if err != nil {
		return err
	}
	err = s.update(func(tx *bbolt.Tx) error {
		if err := s.checkGrowth(tx, 8*p.schema.Values()*len(p.writes)); err != nil {
			return err
		}
		if err := errors.Join(next.putAnswers(tx, p), next.removeAnswers(tx, p.removed)); err != nil {
			return err
		}
		next.Train, next.Time = next.Rows, at.UTC()
		return errors.Join(next.put(tx, next.box), s.putIndex(tx))
	})
	if err != nil {
		return err
	}
	s.stored[next.ID] = next
	s.noteChange()
	return nil
}

func (h *storedImport) putAnswers(tx *bbolt.Tx, p *feedbackPlan) error {
	rows, err := tx.Bucket(bucketRows).CreateBucketIfNotExists([]byte(h.ID))
	if err != nil {
		return err
	}
	for _, a := range p.writes {
		if a.n == 0 {
			h.Rows++
			a.n = h.Rows
		}
		plain, err := p.schema.EncodeRow(a.row)
		if err == nil {
			err = errors.Join(rows.Put(rowKey(a.n), h.box.Seal(rowPlace(h.ID, a.n), plain)),
				tx.Bucket(bucketAnswers).Put(a.key, rowKey(a.n)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeAnswers removes rows of the feedback. Later rows move up, because numbers have no gaps and
// rows of the same time count in their order.
func (h *storedImport) removeAnswers(tx *bbolt.Tx, removed []answer) error {
	if len(removed) == 0 {
		return nil
	}
	rows, answers := tx.Bucket(bucketRows).Bucket([]byte(h.ID)), tx.Bucket(bucketAnswers)
	first, keys := h.Rows, map[int][]byte{}
	for _, a := range removed {
		if err := answers.Delete(a.key); err != nil {
			return err
		}
		first = min(first, a.n)
	}
	err := answers.ForEach(func(key, row []byte) error {
		if n := int(binary.BigEndian.Uint64(row)); n > first {
			keys[n] = slices.Clone(key)
		}
		return nil
	})
	last := h.Rows
	h.Rows, h.moves = first-1, h.moves+1
	for n := first; n <= last && err == nil; n++ {
		if keys[n] != nil {
			h.Rows++
			err = errors.Join(h.move(rows, n, h.Rows), answers.Put(keys[n], rowKey(h.Rows)))
		}
	}
	for n := h.Rows + 1; n <= last && err == nil; n++ {
		err = rows.Delete(rowKey(n))
	}
	return err
}

// move gives a row another number, to which its seal is bound.
func (h *storedImport) move(rows *bbolt.Bucket, from, to int) error {
	plain, err := h.box.Open(rowPlace(h.ID, from), rows.Get(rowKey(from)))
	if err != nil {
		return &rowError{h.ID, from, err}
	}
	return rows.Put(rowKey(to), h.box.Seal(rowPlace(h.ID, to), plain))
}
