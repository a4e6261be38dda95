package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/pause"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// scrubEntries is the number of log entries that Scrub reads between pauses.
const scrubEntries = 256

// Scrub checks the Raft log and the snapshots for disk corruption. It reads them at a limited rate,
// and calls `found` for each damaged entry or snapshot. Disk corruption does not affect the state
// in memory, so Scrub repairs damage by taking a new snapshot of that state and deleting the
// damaged data.
func (r *Replica) Scrub(ctx context.Context, found func(what string)) error {
	entry, err := r.RaftLog.scrub(ctx, found)
	if err != nil {
		return err
	}
	snapshots, err := r.Snapshots.damaged()
	if err != nil || entry == 0 && len(snapshots) == 0 {
		return err
	}
	for _, id := range snapshots {
		found("snapshot " + id)
	}
	future, err := await(ctx, r, r.Raft.Snapshot)
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	meta, content, err := future.Open()
	if err != nil {
		return err
	}
	if err := content.Close(); err != nil {
		return err
	}
	if entry > meta.Index {
		return fmt.Errorf("cannot repair damaged raft entry %d, because it has not been applied yet",
			entry)
	}
	if entry > 0 {
		if err := r.Snapshots.logs.DeleteRange(0, entry); err != nil {
			return err
		}
		if err := r.Snapshots.anchor(meta.Index, meta.Term); err != nil {
			return err
		}
	}
	return r.Snapshots.remove(snapshots)
}

// scrub verifies every log entry and returns the index of the last damaged entry, or 0 if there is
// none.
func (s *LogStore) scrub(ctx context.Context, found func(what string)) (last uint64, err error) {
	from, err := s.FirstIndex()
	for more := err == nil; more; {
		bytes := 0
		err = recoverCorruption(func() error {
			return s.DB.View(func(tx *bbolt.Tx) error {
				c, n := tx.Bucket(LogBucket).Cursor(), 0
				k, v := c.Seek(IndexKey(from))
				for ; k != nil && n < scrubEntries; k, v = c.Next() {
					i := binary.BigEndian.Uint64(k)
					b, err := s.open(LogBucket, k, v)
					if err == nil {
						err = decodeLog(b, i, &raft.Log{})
					}
					if err != nil {
						last = i
						found(fmt.Sprintf("raft entry %d", i))
					}
					n, bytes, from = n+1, bytes+len(v), i+1
				}
				more = k != nil
				return nil
			})
		})
		if err != nil {
			return last, err
		}
		pause.For(ctx, time.Duration(bytes)*time.Second/disk.ScrubRate)
		if ctx.Err() != nil {
			return last, ctx.Err()
		}
	}
	return last, err
}

// damaged returns the ids of the snapshots that fail verification.
func (s *SnapshotStore) damaged() (ids []string, err error) {
	metas, err := s.List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, m := range metas {
		_, content, err := s.Open(m.ID)
		if err == nil {
			err = content.Close()
		}
		// A missing snapshot is not damaged. Raft deleted it after the snapshots were listed.
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			ids = append(ids, m.ID)
		}
	}
	return ids, nil
}

// remove deletes the given damaged snapshots. The caller must have taken a newer snapshot first.
func (s *SnapshotStore) remove(ids []string) error {
	for _, id := range ids {
		err := s.gate.Write(func() error { return os.RemoveAll(filepath.Join(s.Dir, id)) })
		if err != nil {
			return fmt.Errorf("remove damaged snapshot: %w", err)
		}
	}
	return nil
}
