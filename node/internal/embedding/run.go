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
	checkInterval = 5 * time.Second // for new rows and encodings
	retryDelay    = time.Minute
)

// Run encodes the tables' texts while the schedule lets the node train, and drops the vectors of
// encoders that the node has let go, until ctx ends.
func (w *Worker) Run(ctx context.Context, when *schedule.Schedule) {
	for ctx.Err() == nil {
		wait := checkInterval
		tables, _ := w.tables.All() // the node's status names the others
		for _, table := range tables {
			err := w.syncTable(ctx, table, when)
			if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) &&
				!errors.Is(err, schedule.ErrPaused) {
				w.log.Warn("texts not encoded", "table", table.Schema().Name, "error", err)
				wait = retryDelay
			}
		}
		_ = pause.For(ctx, wait) // ctx ends the loop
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

// Status describes the kept texts of a table. It is for the node's owner alone.
type Status struct {
	Table   string    `json:"table"`
	Encoded []Encoded `json:"encoded,omitempty"`
	// rows from before these columns kept texts, which have only hashes
	HashedRows    int      `json:"hashed_rows,omitempty"`
	HashedColumns []string `json:"hashed_columns,omitempty"`
}

// Encoded says how far one column is encoded.
type Encoded struct {
	vectorcache.Encoding
	vectorcache.Progress
}

// Statuses describes the tables that have vectors, or rows that an encoder cannot read.
func Statuses(tables []*store.Store) (all []Status) {
	for _, table := range tables {
		s := Status{Table: table.Schema().Name}
		if n, columns := table.HashedRows(); n > 0 {
			s.HashedRows, s.HashedColumns = n, columns
		}
		for _, e := range table.Encodings() {
			p := progress(table, e)
			if slices.Contains(s.HashedColumns, e.Column) { // those rows have nothing to encode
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

// Lines words the status, with the cure.
func (s Status) Lines() (lines []string) {
	for _, e := range s.Encoded {
		line := fmt.Sprintf("column %s of table %s: %d of %s encoded with %s", e.Column, s.Table,
			e.Rows-e.Left, format.Count(e.Rows, "row"), e.Encoder)
		if e.Cut > 0 {
			line += fmt.Sprintf("; it read only the beginning of %s", format.Count(e.Cut, "long text"))
		}
		lines = append(lines, line)
	}
	if s.HashedRows > 0 {
		lines = append(lines, fmt.Sprintf("table %s has only hashes of %s in %s, which jobs with an "+
			"encoder leave out; import their files again, which gives them their texts", s.Table,
			strings.Join(s.HashedColumns, ", "), format.Count(s.HashedRows, "row")))
	}
	return lines
}
