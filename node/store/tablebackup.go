package store

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/canon"
	"choir.example/privacy/seal"
)

// The plaintext of a backup of several tables is tablesMagic and then frames: the name of each
// table; named sections about the whole node; frameEnd; and for each table the plaintext of its own
// backup, in pieces of which the last is empty. A restore refuses a section that it does not know.
// A backup of one table is that of its Store.
const (
	tablesMagic  = "choir tables 1\n"
	frameTable   = 'T'
	frameSection = 'N' // name and bytes
	framePiece   = 'P'

	sectionLatest = "latest" // see Find
)

// Backup writes all tables as one age file, or only the named one. It refuses to leave out a table
// that cannot be opened. See Store.Backup.
func (t *Tables) Backup(ctx context.Context, name string, w io.Writer, lock seal.Lock) error {
	if name != "" || len(t.tables()) < 2 {
		s, err := t.Find(name)
		if err != nil {
			return fmt.Errorf("back up %s: %w", t.dir, err)
		}
		return s.Backup(ctx, w, lock, nil)
	}
	all, err := t.All()
	if err != nil {
		return fmt.Errorf("back up %s: drop the damaged tables, or back up the others one by one: %w",
			t.dir, err)
	}
	var snapshots []*Snapshot
	for _, s := range all {
		sn := s.Snapshot()
		defer sn.Close()
		snapshots = append(snapshots, sn)
	}
	sealed, err := seal.SealStream(w, lock)
	if err == nil {
		err = t.writeTables(ctx, newFrameWriter(sealed), snapshots)
	}
	if err == nil {
		err = sealed.Close()
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, diskError(err))
	}
	return nil
}

func (t *Tables) writeTables(ctx context.Context, out *frameWriter, snapshots []*Snapshot) error {
	out.text(tablesMagic)
	for _, sn := range snapshots {
		out.write(frameTable, []byte(sn.Schema().Name))
	}
	var latest canon.Writer
	latest.String(sectionLatest)
	latest.String(*t.latest.Load())
	out.write(frameSection, latest.Buf)
	out.write(frameEnd)
	for _, sn := range snapshots {
		out.write(framePiece, []byte(backupMagic))
		if err := sn.writeTable(ctx, pieceWriter{out}, func(int64) {}); err != nil {
			return fmt.Errorf("table %s: %w", short(sn.Schema().Name), err)
		}
		out.write(framePiece)
	}
	for _, sn := range snapshots { // no table may keep a customer whom a later one has lost
		if err := sn.Err(); err != nil {
			return fmt.Errorf("table %s: %w; start the backup again", short(sn.Schema().Name), err)
		}
	}
	if out.err != nil {
		return out.err
	}
	return out.w.Flush()
}

// pieceWriter writes the pieces of a table.
type pieceWriter struct{ out *frameWriter }

func (p pieceWriter) Write(b []byte) (int, error) {
	if len(b) > 0 {
		p.out.write(framePiece, b)
	}
	return len(b), p.out.err
}
