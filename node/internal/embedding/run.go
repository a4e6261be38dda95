package embedding

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/platform/pause"
	"choir.example/internal/present/format"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

const (
	checkInterval = 5 * time.Second // how often Run looks for texts to encode
	retryDelay    = time.Minute
)

// Run encodes the tables' texts whenever the schedule allows training, and deletes the vectors of
// encoders that the node has removed. It returns when ctx is done.
func (w *Worker) Run(ctx context.Context, when *schedule.Schedule) {
	for ctx.Err() == nil {
		wait := checkInterval
		// The error is ignored because the node's status already reports tables that fail to open.
		tables, _ := w.tables.All()
		for _, table := range tables {
			err := w.syncTable(ctx, table, when)
			if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) &&
				!errors.Is(err, schedule.ErrPaused) {
				w.log.Warn("failed to encode texts", "table", table.Schema().Name, "error", err)
				wait = retryDelay
			}
		}
		_ = pause.For(ctx, wait) // If ctx is cancelled, the loop condition ends the loop.
	}
}

func (w *Worker) syncTable(ctx context.Context, table *store.Store, when *schedule.Schedule) error {
	err := table.ChangeEncodings(ctx, func(all []vectorcache.Encoding) []vectorcache.Encoding {
		return slices.DeleteFunc(all, func(e vectorcache.Encoding) bool {
			return !w.encoders.IsWanted(e.Digest) && !w.encoders.Have(e.Digest) ||
				!hasTexts(table.Schema(), e)
		})
	})
	mayWork := func(int) error {
		if when.PauseReason() != "" {
			return schedule.ErrPaused
		}
		return nil
	}
	for _, e := range table.Encodings() {
		if err != nil || !w.encoders.IsWanted(e.Digest) || !w.encoders.Have(e.Digest) ||
			progress(table, e).Left == 0 {
			continue
		}
		err = when.UntilPause(ctx, func(ctx context.Context) (err error) {
			if err = mayWork(0); err == nil {
				lowpriority.Run(func() { err = w.encodeTable(ctx, table, e, mayWork) })
			}
			return err
		})
	}
	return err
}

func progress(table *store.Store, e vectorcache.Encoding) vectorcache.Progress {
	sn := table.Snapshot()
	defer sn.Close()
	_, p := sn.Unencoded(e)
	return p
}

// Status describes the stored texts of a table. It is shown only to the node owner.
type Status struct {
	Table   string    `json:"table"`
	Encoded []Encoded `json:"encoded,omitempty"`
	// HashedRows is the number of rows that cannot be encoded, because they were imported when the
	// table stored only hashes of their texts. HashedColumns names the affected columns.
	HashedRows    int      `json:"hashed_rows,omitempty"`
	HashedColumns []string `json:"hashed_columns,omitempty"`
}

// Encoded describes the encoding progress of one column.
type Encoded struct {
	vectorcache.Encoding
	vectorcache.Progress
}

// Statuses returns the status of each table that caches vectors or has hashed rows. A hashed row
// stores only the hashes of its texts, so an encoder cannot use it.
func Statuses(tables []*store.Store) (all []Status) {
	for _, table := range tables {
		s := Status{Table: table.Schema().Name}
		if n, columns := table.HashedRows(); n > 0 {
			s.HashedRows, s.HashedColumns = n, columns
		}
		for _, e := range table.Encodings() {
			p := progress(table, e)
			// Rows that store only hashes of their texts cannot be encoded, so exclude them from
			// the progress.
			if slices.Contains(s.HashedColumns, e.Column) {
				p.Rows = max(p.Rows-s.HashedRows, 0)
				p.Left = min(p.Left, p.Rows)
			}
			s.Encoded = append(s.Encoded, Encoded{e, p})
		}
		if s.HashedRows > 0 || len(s.Encoded) > 0 {
			all = append(all, s)
		}
	}
	return all
}

// Lines formats the status for display. If some rows store only hashes of their texts, it also
// tells the user how to make those rows usable by an encoder.
func (s Status) Lines() (lines []string) {
	for _, e := range s.Encoded {
		line := fmt.Sprintf("column %s of table %s: %d of %s encoded with %s", e.Column, s.Table,
			e.Rows-e.Left, format.Count(e.Rows, "row"), e.Encoder)
		if e.Cut > 0 {
			line += fmt.Sprintf("; %s truncated", format.Count(e.Cut, "long text"))
		}
		lines = append(lines, line)
	}
	if s.HashedRows > 0 {
		lines = append(lines, fmt.Sprintf("table %s stores only hashes instead of texts for %s in %s, "+
			"so jobs with an encoder skip these rows; import the files again to store the texts", s.Table,
			strings.Join(s.HashedColumns, ", "), format.Count(s.HashedRows, "row")))
	}
	return lines
}
