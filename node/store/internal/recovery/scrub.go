package recovery

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// scrubRate is the read rate limit of Scrub, in bytes per second.
const scrubRate = 4 << 20

// Scrub reads every row and page at a limited rate, and records any damage that it finds. It blocks
// other users of the store only briefly.
func Scrub(ctx context.Context, t *table.Table) error {
	var rows engine.Rows
	pace := &slowReader{ctx: ctx}
	for _, b := range t.State().Blocks {
		if err := t.VerifyBlock(b.Place, &rows); err != nil {
			return err
		}
		if err := pace.wait(rows.StoredSize()); err != nil {
			return err
		}
	}
	err := t.VerifyPages(ctx, func(f io.ReaderAt) io.ReaderAt { return &slowReader{ctx, f, 0} })
	if err == nil && ctx.Err() == nil {
		if err = scrubDirectory(t, pace); !errors.Is(err, engine.ErrDamaged) {
			return cmp.Or(ctx.Err(), err)
		}
	}
	if err != nil && ctx.Err() == nil {
		t.StopWrites(err)
	}
	return ctx.Err()
}

// scrubDirectory checks the table's metadata for damage. It reads every named value. It also
// verifies the data that is needed to open the table again: the key file and the index of blocks
// and imports.
func scrubDirectory(t *table.Table, pace *slowReader) error {
	for _, name := range t.State().ValueNames("") {
		b, err := t.Value(name)
		// Cached text vectors can be recomputed, so just drop damaged ones.
		if errors.Is(err, engine.ErrDamaged) && strings.HasPrefix(name, table.VectorsPrefix) {
			err = dropValue(pace.ctx, t, name)
		}
		if err := errors.Join(err, pace.wait(len(b))); err != nil {
			return err
		}
	}
	return t.VerifyDirectory(pace.ctx)
}

// dropValue removes the named value in a separate transaction.
func dropValue(ctx context.Context, t *table.Table, name string) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.RemoveValue(name)
	return tx.Commit()
}

// slowReader limits reads to scrubRate bytes per second.
type slowReader struct {
	ctx  context.Context
	f    io.ReaderAt
	read int // bytes read since the last pause
}

func (r *slowReader) ReadAt(b []byte, at int64) (int, error) {
	if err := r.wait(len(b)); err != nil {
		return 0, err
	}
	return r.f.ReadAt(b, at)
}

// wait records that bytes were read, and sleeps as necessary to stay within scrubRate.
func (r *slowReader) wait(bytes int) error {
	if r.read += bytes; r.read < scrubRate/8 {
		return r.ctx.Err()
	}
	took := time.Duration(r.read) * time.Second / scrubRate
	r.read = 0
	return pause.For(r.ctx, took)
}
