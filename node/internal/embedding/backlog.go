// Package embedding encodes the texts in a node's tables with pretrained text encoders and caches
// the vectors in the store, so that each text is encoded once. Worker.Run encodes in the
// background. Worker.Finish and Worker.Encode encode on demand, for callers that need vectors
// sooner.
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

// Encoders gives access to the node's text encoders.
type Encoders interface {
	// Have reports whether the node has an encoder's file.
	Have(digest string) bool
	// IsWanted reports whether any job or release needs the encoder with the given digest.
	IsWanted(digest string) bool
	// Acquire returns an encoder, which is valid until the caller calls the returned `release`
	// function.
	Acquire(ctx context.Context, digest string) (_ vectors.Encoder, release func(), _ error)
}

// Worker encodes texts. It is safe for concurrent use.
type Worker struct {
	// Pause is called before each text is encoded, to give predictions priority. It may be nil.
	Pause func()

	tables   *store.Tables
	encoders Encoders
	log      *slog.Logger
	// sem is a lock that is held while a block of rows is encoded, so that two callers never encode
	// the same block.
	sem chan struct{}
}

// New returns a Worker for the given tables.
func New(tables *store.Tables, encoders Encoders, log *slog.Logger) *Worker {
	return &Worker{tables: tables, encoders: encoders, log: log, sem: make(chan struct{}, 1)}
}

// Want configures a table to cache the text vectors that a schema needs. It returns the text
// columns concerned, each with its encoder.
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

// needed returns the text columns for which `schema` requires vectors, each with its encoder. It
// omits columns whose texts the table does not store. `own` is the table's schema.
func needed(own, schema *schemas.Schema) []vectorcache.Encoding {
	return slices.DeleteFunc(vectorcache.Encodings(schema),
		func(e vectorcache.Encoding) bool { return !hasTexts(own, e) })
}

func hasTexts(own *schemas.Schema, e vectorcache.Encoding) bool {
	return own != nil && slices.ContainsFunc(own.Columns,
		func(c schemas.Column) bool { return c.Name == e.Column && c.KeepsText() })
}

// IsWanted reports whether a table is configured to cache all text vectors that a schema needs.
// Worker.Run computes such vectors in the background.
func IsWanted(table *store.Store, schema *schemas.Schema) bool {
	cached := table.Encodings()
	return !slices.ContainsFunc(needed(table.Schema(), schema),
		func(e vectorcache.Encoding) bool { return !slices.ContainsFunc(cached, e.Same) })
}

// SmallBacklog limits the rows that are encoded regardless of a task's timeout. If at most this
// many rows still need text vectors, the task encodes them all. If more remain, the task may give
// up.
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

// ErrBacklogTooLong is returned if encoding the remaining texts would exceed the timeout.
var ErrBacklogTooLong = errors.New("too many texts remain to be encoded; encoding would not " +
	"finish before the timeout")

// Finish computes the text vectors that a schema needs and that the table has not cached yet. It
// returns ErrBacklogTooLong if it expects to exceed the timeout and more than SmallBacklog rows are
// left. The vectors that it has already computed stay cached.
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
			// Give up if the speed so far suggests that encoding will exceed the timeout. Wait for
			// enough rows before estimating, because the time for the first rows includes loading
			// the encoder.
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

// await waits until the encoder with the given digest has been downloaded.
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

// encodeTable encodes all blocks that have unencoded texts. After each block, it calls the callback
// with the number of training, validation and waiting rows in that block.
func (w *Worker) encodeTable(
	ctx context.Context, table *store.Store, e vectorcache.Encoding, next func(rows int) error,
) error {
	sn := table.Snapshot()
	defer sn.Close()
	blocks, _ := sn.Unencoded(e)
	var rows store.Batch
	for _, i := range blocks {
		if sn.ReadWithWaiting(i, &rows) != nil {
			// Skip a damaged block. The error is reported later, by any round that needs the
			// block's rows.
			continue
		}
		if _, err := w.Encode(ctx, sn, i, &rows, e); err != nil {
			return err
		}
		if err := next(rows.Len() - sn.CountIn(i, store.Held)); err != nil {
			return err
		}
	}
	return sn.Err()
}

// ErrNotSaved is wrapped in the error from Encode if the returned vectors are usable but could not
// be cached.
var ErrNotSaved = errors.New("the text vectors could not be saved")

// Encode returns the vectors for the training and validation rows of block i. The `rows` argument
// must already hold that block. Encode computes and caches any vectors that the store lacks.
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
	// Fail instead of waiting for the encoder to download. The caller holds w.sem, so waiting would
	// block all other encoding.
	if !w.encoders.Have(e.Digest) {
		return fmt.Errorf("column %s needs encoder %s, which has not been downloaded yet",
			e.Column, e.Encoder)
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
			return fmt.Errorf("column %s: the vectors of encoder %s do not have %d dimensions",
				e.Column, e.Encoder,
				e.Dim)
		}
		into[vectorcache.KeyOf(text)] = vectorcache.Vector{Rounded: vector,
			Cut: cut || textvalue.IsFull(text)}
	}
	return nil
}
