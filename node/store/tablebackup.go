package store

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/encoding/canon"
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
	return t.backup(ctx, name, w, lock, func(*Snapshot) error { return nil })
}

// BackupSound is Backup without the damaged blocks. It first reads all rows, and calls lacks for
// each import that has such blocks.
func (t *Tables) BackupSound(
	ctx context.Context, name string, w io.Writer, lock seal.Lock, lacks func(Loss),
) error {
	return t.backup(ctx, name, w, lock, func(sn *Snapshot) error {
		lost, err := sn.skipDamaged(ctx)
		for _, l := range lost {
			lacks(l)
		}
		return err
	})
}

// backup calls prepare with the snapshot of each table before it writes.
func (t *Tables) backup(
	ctx context.Context, name string, w io.Writer, lock seal.Lock, prepare func(*Snapshot) error,
) error {
	all, err := t.All()
	alone := name != "" || len(t.tables()) < 2
	if alone {
		all = []*Store{nil}
		all[0], err = t.Find(name)
	} else if err != nil {
		err = fmt.Errorf("repair or drop the damaged tables, or back up the others one by one: %w", err)
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, err)
	}
	var snapshots []*Snapshot
	for _, s := range all {
		sn := s.Snapshot()
		defer sn.Close()
		if err := prepare(sn); err != nil {
			return fmt.Errorf("back up %s: %w", s.path, err)
		}
		snapshots = append(snapshots, sn)
	}
	if alone {
		return snapshots[0].backup(ctx, w, lock, nil)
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

// skipDamaged takes the damaged blocks out of a snapshot that nobody else reads.
func (sn *Snapshot) skipDamaged(ctx context.Context) ([]Loss, error) {
	damaged, err := sn.damagedBlocks(ctx)
	if err != nil || len(damaged) == 0 {
		return nil, err
	}
	st, r := sn.state, Repair{Table: sn.Schema().Name}
	sound := &state{version: st.version, schema: st.schema, shape: st.shape, values: st.values,
		blocks: slices.DeleteFunc(slices.Clone(st.blocks),
			func(b *block) bool { return slices.Contains(damaged, b) })}
	for _, old := range st.imports {
		own := *old
		for _, b := range damaged {
			if b.owner == own.ID {
				own.addRows(b, -1)
				own.Lost += b.rows()
				r.lose(old, b.rows())
			}
		}
		sound.imports = append(sound.imports, &own)
	}
	sn.s.pins.Lock()
	defer sn.s.pins.Unlock()
	sn.state = sound
	return r.Lost, nil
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
