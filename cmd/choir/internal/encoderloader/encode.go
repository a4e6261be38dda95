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

// chunkRows is the number of rows that a goroutine encodes between two checks for cancellation.
const chunkRows = 16

// Put replaces the texts in rows with their embedding vectors, in place. It uses all cores and
// shows a progress meter. It returns the number of texts that were truncated. It does nothing if
// the schema is nil or has no encoder.
func (f Files) Put(
	ctx context.Context, t *cli.Terminal, s *schemas.Schema, rows []schemas.Row,
) (truncated int, _ error) {
	if !vectors.NeedsEncoder(s) {
		return 0, nil
	}
	meter := cli.NewMeter(t.Err, "encoding texts")
	defer meter.Finish()
	var mu sync.Mutex // guards the variables `truncated`, `done` and `meter`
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

// Encoded returns copies of the rows in which texts are replaced by their embedding vectors, and
// the number of texts that were truncated. Unlike Put, it does not modify its argument.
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

// WarnTruncated prints a warning with the number of truncated texts, unless the number is 0.
func WarnTruncated(t *cli.Terminal, truncated int) {
	if truncated > 0 {
		fmt.Fprintf(t.Err, "warning: the encoder truncated %s\n",
			format.Count(truncated, "long text"))
	}
}
