package table

import (
	"math/big"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// A group straddles the splits if it has both training and validation rows. That happens only if
// rows were stored before the table had a group column, or with different percentages.
//
// A group's hash selects one of 100 buckets, and the percentages map buckets to splits. So no group
// straddles unless some bucket occurs in both splits. That test needs 32 bytes per block, and reads
// only blocks that have changed. Only if it fails are the rows sorted by group, on disk. It always
// fails for groups that are split by period.

// Straddling identifies the validation rows whose group also has training rows. It maps a block's
// index to one bit for each row that ReadWithWaiting returns. It must not be modified.
type Straddling map[int]*big.Int

// Has reports whether a row of a block is among them.
func (s Straddling) Has(block, row int) bool {
	bits := s[block]
	return bits != nil && bits.Bit(row) == 1
}

// bucketSet has one bit for each bucket.
type bucketSet [2]uint64

func bucketOf(group keyindex.Key) (s bucketSet) {
	s[group.High%100/64] = 1 << (group.High % 100 % 64)
	return s
}

func (s bucketSet) union(o bucketSet) bucketSet { return bucketSet{s[0] | o[0], s[1] | o[1]} }
func (s bucketSet) meets(o bucketSet) bool      { return s[0]&o[0]|s[1]&o[1] != 0 }

// blockBuckets holds the buckets of a block's training rows and of its validation rows.
type blockBuckets struct{ train, validation bucketSet }

// straddlingCache holds the last result of Table.Straddling.
type straddlingCache struct {
	mu       sync.Mutex
	revision uint64
	rows     Straddling              // nil before the first result
	buckets  map[string]blockBuckets // by Block.VersionTag and group column
}

// Straddling finds the validation rows of a snapshot whose group also has training rows.
func (t *Table) Straddling(sn *engine.Snapshot) (Straddling, error) {
	st, c := sn.State(), &t.straddling
	if st.Schema == nil || schemas.GroupIndex(st.Schema) < 0 {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rows != nil && c.revision == st.Revision {
		return c.rows, nil
	}
	all, err := c.updateBuckets(sn)
	if err != nil {
		return nil, err
	}
	rows := Straddling{}
	if all.train.meets(all.validation) {
		if rows, err = t.sortByGroup(sn, all); err != nil {
			return nil, err
		}
	}
	c.revision, c.rows = st.Revision, rows
	return rows, nil
}

// updateBuckets returns the buckets of the whole table.
func (c *straddlingCache) updateBuckets(sn *engine.Snapshot) (all blockBuckets, _ error) {
	schema, next := sn.State().Schema, map[string]blockBuckets{}
	column := schema.Columns[schemas.GroupIndex(schema)].Name
	var rows engine.Batch
	for block, b := range sn.State().InOrder() {
		tag := b.VersionTag() + " " + column
		own, known := c.buckets[tag]
		if !known {
			err := eachGrouped(sn, block, &rows, func(i int, group keyindex.Key) error {
				if rows.Meta[i].Part == engine.Train {
					own.train = own.train.union(bucketOf(group))
				} else {
					own.validation = own.validation.union(bucketOf(group))
				}
				return nil
			})
			if err != nil {
				return all, err
			}
		}
		next[tag] = own
		all = blockBuckets{all.train.union(own.train), all.validation.union(own.validation)}
	}
	c.buckets = next
	return all, nil
}

// sortByGroup finds the straddling rows among those whose bucket occurs in both splits.
func (t *Table) sortByGroup(sn *engine.Snapshot, all blockBuckets) (Straddling, error) {
	const training, validation = 0, 1 // a group's training rows sort first
	byGroup := t.newSorter()
	defer byGroup.Close()
	var rows engine.Batch
	for block := range sn.State().Blocks {
		err := eachGrouped(sn, block, &rows, func(i int, group keyindex.Key) error {
			switch m, bucket := &rows.Meta[i], bucketOf(group); {
			case m.Part == engine.Train && bucket.meets(all.validation):
				return byGroup.Add(KeyRecord(group, training, 0, 0))
			case m.Part == engine.Validation && !m.Waiting && bucket.meets(all.train):
				return byGroup.Add(KeyRecord(group, validation, uint64(block), uint64(i)))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	found, trained := Straddling{}, keyindex.Key{}
	return found, byGroup.Each(func(r *sorter.Record) error {
		switch group, split := SplitKey(r[0], r[1]); {
		case split == training:
			trained = group
		case group == trained:
			if found[int(r[2])] == nil {
				found[int(r[2])] = new(big.Int)
			}
			bits := found[int(r[2])]
			bits.SetBit(bits, int(r[3]), 1)
		}
		return nil
	})
}

// eachGrouped reads a block, and calls f for each training or validation row that has a group.
func eachGrouped(
	sn *engine.Snapshot, block int, rows *engine.Batch, f func(i int, group keyindex.Key) error,
) error {
	groups, err := schemas.GroupKeys(sn.State().Schema), sn.ReadWithWaiting(block, rows)
	for i := 0; err == nil && i < rows.Len(); i++ {
		if group, ok := RowKey(groups, rows.Row(i)); ok && rows.Meta[i].Part != engine.Held {
			err = f(i, group)
		}
	}
	return err
}
