package encoderloader

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/textencoder/vectors"
)

// chunkRows is the number of rows that a core takes between two looks at the context.
const chunkRows = 16

// Put replaces the texts in rows by their vectors, on all cores, and shows its progress. It returns
// how many texts were cut. It does nothing if the schema has no encoder, or is nil.
func (f Files) Put(
	ctx context.Context, t *cli.Terminal, s *schemas.Schema, rows []schemas.Row,
) (truncated int, _ error) {
	if !vectors.NeedsEncoder(s) {
		return 0, nil
	}
	meter := cli.NewMeter(t.Err, "encode texts")
	defer meter.Finish()
	var mu sync.Mutex // guards cut, done and meter
	done := 0
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for some := range slices.Chunk(rows, chunkRows) {
		if running.Err() != nil {
			break
		}
		group.Go(func() error {
			n, err := f.Set.EncodeRows(s, some)
			mu.Lock()
			defer mu.Unlock()
			truncated, done = truncated+n, done+len(some)
			meter.Count(int64(done), int64(len(rows)), "rows")
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return truncated, err
	}
	return truncated, ctx.Err()
}

// Encoded is Put on copies of the rows.
func (f Files) Encoded(
	ctx context.Context, t *cli.Terminal, s *schemas.Schema, rows []schemas.Row,
) (_ []schemas.Row, truncated int, err error) {
	if !vectors.NeedsEncoder(s) {
		return rows, 0, nil
	}
	copies := make([]schemas.Row, len(rows))
	for i, row := range rows {
		copies[i] = slices.Clone(row)
	}
	truncated, err = f.Put(ctx, t, s, copies)
	return copies, truncated, err
}

// WarnTruncated warns of so many texts that were cut, unless there are none.
func WarnTruncated(t *cli.Terminal, truncated int) {
	if truncated > 0 {
		fmt.Fprintf(t.Err, "warning: the encoder reads only the beginning of %s\n",
			format.Count(truncated, "long text"))
	}
}
