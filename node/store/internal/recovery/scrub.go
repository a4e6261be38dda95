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

// scrubRate is how many bytes a second Scrub reads.
const scrubRate = 4 << 20

// Scrub reads every row and page slowly, and remembers which are damaged. Other users of the store
// wait for a few rows at most.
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

// scrubDirectory reads the values, and what the next start will need.
func scrubDirectory(t *table.Table, pace *slowReader) error {
	for _, name := range t.State().ValueNames("") {
		b, err := t.Value(name)
		// they come back
		if errors.Is(err, engine.ErrDamaged) && strings.HasPrefix(name, table.VectorsPrefix) {
			err = dropValue(pace.ctx, t, name)
		}
		if err := errors.Join(err, pace.wait(len(b))); err != nil {
			return err
		}
	}
	return t.VerifyDirectory(pace.ctx)
}

// dropValue removes a value, in a transaction of its own.
func dropValue(ctx context.Context, t *table.Table, name string) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.RemoveValue(name)
	return tx.Commit()
}

// slowReader reads at most scrubRate bytes a second.
type slowReader struct {
	ctx  context.Context
	f    io.ReaderAt
	read int // bytes since the last pause
}

func (r *slowReader) ReadAt(b []byte, at int64) (int, error) {
	if err := r.wait(len(b)); err != nil {
		return 0, err
	}
	return r.f.ReadAt(b, at)
}

// wait counts bytes, and pauses now and then.
func (r *slowReader) wait(bytes int) error {
	if r.read += bytes; r.read < scrubRate/8 {
		return r.ctx.Err()
	}
	took := time.Duration(r.read) * time.Second / scrubRate
	r.read = 0
	return pause.For(r.ctx, took)
}
