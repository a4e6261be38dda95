package examples

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/internal/embedding"
	"choir.example/node/store"
)

// encodedColumn is a column of the reader's schema that has an encoder.
type encodedColumn struct {
	vectorcache.Encoding
	from, to int
	block    vectorcache.Block // vectors of the block being read; loaded on demand
}

func encodedColumns(schema *schemas.Schema) (all []encodedColumn) {
	for _, e := range vectorcache.Encodings(schema) {
		from, to := schema.Place(e.Column)
		all = append(all, encodedColumn{Encoding: e, from: from, to: to})
	}
	return all
}

// withVectors replaces the texts in a row with their embedding vectors. It is separate from reading
// the row, so that skipped rows need no vector lookup. Call it only from the callback of s.read. If
// withVectors fails, s.read returns the error.
func (s *rows) withVectors(row schemas.Row) schemas.Row {
	for i := 0; i < len(s.encoded) && s.encodeErr == nil && !s.asTexts; i++ {
		s.encodeErr = s.putVector(&s.encoded[i], row)
	}
	return row
}

func (s *rows) putVector(e *encodedColumn, row schemas.Row) (err error) {
	text := textvalue.TextOf(row[e.from:e.to])
	if text == "" {
		return nil
	}
	if e.block == nil {
		e.block, _ = s.snapshot.Vectors(s.block, e.Encoding)
	}
	key := vectorcache.KeyOf(text)
	if _, has := e.block[key]; !has {
		if e.block, err = s.encodeBlock(e.Encoding); err != nil {
			return err
		}
	}
	v, has := e.block[key]
	if !has {
		return fmt.Errorf("a text in column %s has no vector", e.Column)
	}
	textvalue.PutVector(row[e.from:e.to], v.Rounded)
	return nil
}

// encodeBlock encodes the texts in the current block that the background worker has not encoded
// yet.
func (s *rows) encodeBlock(e vectorcache.Encoding) (vectorcache.Block, error) {
	if s.pool.Backlog == nil {
		return nil, fmt.Errorf("column %s needs encoder %s, which the node does not have",
			e.Column, e.Encoder)
	}
	ctx := context.Background()
	if s.watched != nil {
		ctx = s.watched()
	}
	// Ask the table to cache the embedding vectors for this schema. An error can be ignored,
	// because the vectors are computed below even if they cannot be cached.
	_, _ = embedding.Want(ctx, s.table, s.schema)
	block, err := s.pool.Backlog.Encode(ctx, s.snapshot, s.block, &s.batch, e)
	if errors.Is(err, embedding.ErrNotSaved) {
		return block, nil
	}
	return block, err
}

// HasLargeBacklog reports whether many of the table's rows still lack the text embeddings that a
// schema needs. The threshold is embedding.SmallBacklog rows.
func (r *Reader) HasLargeBacklog(schema *schemas.Schema) bool {
	return len(encodedColumns(schema)) > 0 &&
		embedding.Remaining(r.table, schema) > embedding.SmallBacklog
}

// Owners counts the distinct customers (row owners) among the training rows that a round uses, up
// to maxRows. A row without an owner counts as a separate customer. The method reads the table's
// owner column, even if the job's schema omits that column.
func (r *Reader) Owners(maxRows int) (int, error) {
	s, err := r.used(store.Train)
	if err != nil {
		return 0, err
	}
	own, fewest := r.snapshot.Schema(), min(s.n, maxRows)
	for _, c := range own.Columns {
		if !c.Owner {
			continue
		}
		place, _ := own.Place(c.Name)
		seen, number := map[uint64]bool{}, uint64(0)
		for block := 0; block < len(s.counts) && len(seen) < maxRows; block++ {
			if s.counts[block] == 0 {
				continue
			}
			if err := s.read(block, func(_ schemas.Row, mine bool) {
				number++
				if mine {
					seen[ownerID(s.batch.Row(s.index)[place], number)] = true
				}
			}); err != nil {
				return 0, err
			}
		}
		fewest = min(fewest, len(seen))
	}
	return fewest, nil
}
