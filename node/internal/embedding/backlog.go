// Package embedding encodes the texts of a node's tables, each once, and has the store cache their
// vectors. It works in the background, and for whoever needs vectors before the background has
// come to them.
package embedding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/internal/textencoder/vectors"
	"choir.example/node/store"
)

// Encoders are those that a node has.
type Encoders interface {
	// Have reports whether the node has an encoder's file.
	Have(digest string) bool
	// IsWanted reports whether a job or a release needs an encoder.
	IsWanted(digest string) bool
	// Acquire returns an encoder, which is valid until release.
	Acquire(ctx context.Context, digest string) (_ vectors.Encoder, release func(), _ error)
}

// Worker encodes texts. It is safe for concurrent use.
type Worker struct {
	// Pause is called before each text, to let predictions go first. It may be nil.
	Pause func()

	tables   *store.Tables
	encoders Encoders
	log      *slog.Logger
	sem      chan struct{} // holds one element while a block is encoded, so that none is twice
}

// New returns a worker for some tables.
func New(tables *store.Tables, encoders Encoders, log *slog.Logger) *Worker {
	return &Worker{tables: tables, encoders: encoders, log: log, sem: make(chan struct{}, 1)}
}

// Want makes a table cache the vectors that a schema needs. It returns their encodings.
func Want(
	ctx context.Context, table *store.Store, schema *schemas.Schema,
) ([]vectorcache.Encoding, error) {
	wanted := needed(table.Schema(), schema)
	if len(wanted) == 0 {
		return nil, nil
	}
	return wanted, table.ChangeEncodings(ctx, func(all []vectorcache.Encoding) []vectorcache.Encoding {
		for _, e := range wanted {
			if !slices.ContainsFunc(all, e.Same) {
				all = append(all, e)
			}
		}
		return all
	})
}

// needed returns the encodings of a schema for which a table has texts.
func needed(own, schema *schemas.Schema) []vectorcache.Encoding {
	return slices.DeleteFunc(vectorcache.Encodings(schema),
		func(e vectorcache.Encoding) bool { return !hasTexts(own, e) })
}

func hasTexts(own *schemas.Schema, e vectorcache.Encoding) bool {
	return own != nil && slices.ContainsFunc(own.Columns,
		func(c schemas.Column) bool { return c.Name == e.Column && c.KeepsText() })
}

// IsWanted reports whether a table caches all vectors that a schema needs, so that Run makes them.
func IsWanted(table *store.Store, schema *schemas.Schema) bool {
	cached := table.Encodings()
	return !slices.ContainsFunc(needed(table.Schema(), schema),
		func(e vectorcache.Encoding) bool { return !slices.ContainsFunc(cached, e.Same) })
}

// SmallBacklog is the number of rows that a task encodes however long that takes.
const SmallBacklog = 2048

// Remaining returns the number of rows that are still to be encoded for a schema.
func Remaining(table *store.Store, schema *schemas.Schema) (rows int) {
	sn := table.Snapshot()
	defer sn.Close()
	for _, e := range needed(sn.Schema(), schema) {
		_, p := sn.Unencoded(e)
		rows += p.Left
	}
	return rows
}

// ErrBacklogTooLong says that a backlog would take too long.
var ErrBacklogTooLong = errors.New("too many texts are not encoded yet")

// Finish encodes what a schema needs of a table. It returns ErrBacklogTooLong as soon as its pace
// shows that this takes longer than timeout, unless only a SmallBacklog is left. What it has done
// stays.
func (w *Worker) Finish(
	ctx context.Context, table *store.Store, schema *schemas.Schema, timeout time.Duration,
) error {
	wanted, err := Want(ctx, table, schema)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSaved, err)
	}
	for _, e := range wanted {
		if err := w.await(ctx, e.Digest); err != nil {
			return err
		}
	}
	start, all, done := time.Now(), Remaining(table, schema), 0
	for _, e := range wanted {
		err := w.encodeTable(ctx, table, e, func(rows int) error {
			done += rows
			// The first rows also pay for loading the encoder.
			if all-done > SmallBacklog && done >= SmallBacklog/8 &&
				float64(time.Since(start))*float64(all)/float64(done) > float64(timeout) {
				return ErrBacklogTooLong
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// await waits for an encoder that is on its way, whether or not any text needs it.
func (w *Worker) await(ctx context.Context, digest string) error {
	if w.encoders.Have(digest) {
		return nil
	}
	_, release, err := w.encoders.Acquire(ctx, digest)
	if err == nil {
		release()
	}
	return err
}

// encodeTable encodes the blocks that need it. After each it tells next how many rows that had.
func (w *Worker) encodeTable(
	ctx context.Context, table *store.Store, e vectorcache.Encoding, next func(rows int) error,
) error {
	sn := table.Snapshot()
	defer sn.Close()
	blocks, _ := sn.Unencoded(e)
	var rows store.Batch
	for _, i := range blocks {
		if sn.Read(i, &rows) != nil {
			continue // a round that needs a damaged block says so
		}
		if _, err := w.Encode(ctx, sn, i, &rows, e); err != nil {
			return err
		}
		if err := next(sn.CountIn(i, store.Train) + sn.CountIn(i, store.Validation)); err != nil {
			return err
		}
	}
	return sn.Err()
}

// ErrNotSaved matches the error of Encode if its vectors can be used, but are not cached.
var ErrNotSaved = errors.New("the vectors of its texts were not saved")

// Encode returns the vectors for the training and validation rows of block i, which the caller has
// read. It encodes and saves those that the store lacks.
func (w *Worker) Encode(
	ctx context.Context, sn *store.Snapshot, i int, rows *store.Batch, e vectorcache.Encoding,
) (vectorcache.Block, error) {
	select {
	case w.sem <- struct{}{}:
		defer func() { <-w.sem }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	known, whole := sn.Vectors(i, e)
	var missing []string
	from, to := sn.Schema().Place(e.Column)
	for k := 0; k < rows.Len() && from < to; k++ {
		text := textvalue.TextOf(rows.Row(k)[from:to])
		if _, has := known[vectorcache.KeyOf(text)]; !has && text != "" &&
			rows.Meta[k].Part != store.Held && !slices.Contains(missing, text) {
			missing = append(missing, text)
		}
	}
	if whole && len(missing) == 0 {
		return known, nil
	}
	if err := w.encodeTexts(ctx, e, missing, known); err != nil {
		return nil, err
	}
	if err := sn.SaveVectors(ctx, i, e, known); err != nil {
		return known, fmt.Errorf("%w: %w", ErrNotSaved, err)
	}
	return known, nil
}

func (w *Worker) encodeTexts(
	ctx context.Context, e vectorcache.Encoding, texts []string, into vectorcache.Block,
) error {
	if len(texts) == 0 {
		return nil
	}
	if !w.encoders.Have(e.Digest) { // others would wait for its download, too
		return fmt.Errorf("column %s needs the encoder %s, which is not here yet", e.Column, e.Encoder)
	}
	encoder, release, err := w.encoders.Acquire(ctx, e.Digest)
	if err != nil {
		return err
	}
	defer release()
	for _, text := range texts {
		if w.Pause != nil {
			w.Pause()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		vector, cut := encoder.Round(text)
		if len(vector) != textvalue.RoundedLen(e.Dim) {
			return fmt.Errorf("column %s: the vectors of %s do not have %d numbers", e.Column, e.Encoder,
				e.Dim)
		}
		into[vectorcache.KeyOf(text)] = vectorcache.Vector{Rounded: vector,
			Cut: cut || textvalue.IsFull(text)}
	}
	return nil
}
