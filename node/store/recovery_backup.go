package store

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// A backup is one age file. Its plaintext is backupMagic and then the stream of a table, which is
// frames. A frame is a letter, the length of its body as a uvarint, and the body. The frames are
// the schema; the named values; for each import its record and blocks; and last the number of rows.
// A later version adds to a backup by values, which this one keeps unread. A backup has none of the
// keys that seal the store: a restored store gets new ones.
const (
	backupMagic = "choir backup 2\n"
	frameSchema = 'S'
	frameValue  = 'V' // name and bytes
	frameImport = 'I'
	frameBlock  = 'B' // place, marks and plaintext, in the shape of the schema
	frameEnd    = 'E'
	maxFrame    = 64 << 20
)

// Backup writes schema, imports, rows and feedback as one age file. It leaves out the node's
// identity. An interrupted backup lacks its end, and Restore refuses it. progress may be nil; it
// receives numbers of rows.
func (t *Store) Backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) error {
	sn := t.Snapshot()
	defer sn.Close()
	return sn.backup(ctx, w, lock, progress)
}

func (sn *Snapshot) backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("back up %s: %w", sn.db.path, DiskError(err))
		}
	}()
	if sn.Schema() == nil {
		return fmt.Errorf("%w, and no rows", ErrNoSchema)
	}
	sealed, err := seal.SealStream(w, lock)
	if err != nil {
		return err
	}
	if err := sn.writeBackup(ctx, sealed, progress); err != nil {
		return err
	}
	return sealed.Close()
}

// writeBackup writes the plaintext of a backup.
func (sn *Snapshot) writeBackup(
	ctx context.Context, plain io.Writer, progress func(done, rows int64),
) error {
	if _, err := io.WriteString(plain, backupMagic); err != nil {
		return err
	}
	done, all := int64(0), sn.rows()
	return sn.writeTable(ctx, plain, func(rows int64) {
		done += rows
		if progress != nil {
			progress(done, all)
		}
	})
}

// rows returns the number of rows, with hidden ones.
func (sn *Snapshot) rows() (n int64) {
	for _, r := range sn.state.Imports {
		n += int64(r.Rows + r.Hidden)
	}
	return n
}

// writeTable writes the stream of a table. It tells progress how many rows each block has added.
func (sn *Snapshot) writeTable(ctx context.Context, w io.Writer, progress func(rows int64)) error {
	if sn.Schema() == nil {
		return fmt.Errorf("%w, and no rows", ErrNoSchema)
	}
	out := newFrameWriter(w)
	out.write(frameSchema, sn.Schema().Encode())
	err := sn.writeValues(out)
	if err == nil {
		err = sn.writeImports(ctx, out, progress)
	}
	if errors.Is(err, ErrErased) {
		return fmt.Errorf("%w; start the backup again", err)
	}
	if errors.As(err, new(*BlockError)) {
		return fmt.Errorf("%w, and a backup with --skip-damaged leaves the rest out", err)
	}
	if err != nil {
		return err
	}
	out.write(frameEnd, binary.AppendUvarint(nil, uint64(sn.rows())))
	return errors.Join(out.err, out.w.Flush())
}

// InBackups reports whether backups have the value of a name.
func InBackups(name string) bool {
	return !strings.HasPrefix(name, LocalPrefix) && !strings.HasPrefix(name, shapePrefix)
}

func (sn *Snapshot) writeValues(out *frameWriter) error {
	if lost := sn.db.policy.lostTombstones; lost != nil {
		return lost
	}
	// An erasure that finished after the snapshot was taken has ended it.
	if stones := sn.db.policy.Tombstones(); len(stones) > 0 {
		out.writeValue(tombstonesValue, stones.Encode())
	}
	if err := sn.db.policy.writeLedger(out); err != nil {
		return err
	}
	for _, v := range sn.state.values {
		if !InBackups(v.name) {
			continue
		}
		b, err := v.read(nil, sn.readBlob)
		if errors.Is(err, ErrDamaged) {
			b, err = v.read(nil, sn.db.readFlipped)
		}
		if err != nil {
			return err
		}
		out.writeValue(v.name, b)
	}
	return out.err
}

func (sn *Snapshot) writeImports(
	ctx context.Context, out *frameWriter, progress func(rows int64),
) error {
	var rows Batch
	blocks := sn.state.InOrder()
	for _, r := range sn.state.Imports {
		out.write(frameImport, r.encode())
		for ; len(blocks) > 0 && blocks[0].ImportID == r.ID; blocks = blocks[1:] {
			b := blocks[0]
			if err := sn.ReadBlock(b, &rows); err != nil {
				return err
			}
			if b.ShapeID != sn.state.Shape.ID {
				rows.encode(sn.state.Shape)
			}
			var head canon.Writer
			head.Uint(b.Place)
			head.Bytes(b.marks)
			out.write(frameBlock, head.Buf, rows.plain)
			if err := errors.Join(out.err, ctx.Err()); err != nil {
				return err
			}
			progress(int64(b.Len()))
		}
	}
	return nil
}

// frameWriter writes a backup. It keeps the first error.
type frameWriter struct {
	w   *bufio.Writer
	err error
}

func newFrameWriter(w io.Writer) *frameWriter {
	return &frameWriter{w: bufio.NewWriterSize(w, 1<<16)}
}

func (f *frameWriter) text(s string) {
	if f.err == nil {
		_, f.err = f.w.WriteString(s)
	}
}

func (f *frameWriter) writeValue(name string, b []byte) {
	var head canon.Writer
	head.String(name)
	f.write(frameValue, head.Buf, b)
}

// write writes a frame whose body is the parts.
func (f *frameWriter) write(kind byte, parts ...[]byte) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	f.text(string(binary.AppendUvarint([]byte{kind}, uint64(size))))
	for _, part := range parts {
		if f.err == nil {
			_, f.err = f.w.Write(part)
		}
	}
}

// A Ledger has what private jobs have spent on a node's rows. It travels with backups.
type Ledger interface {
	// Export returns the ledger for a backup.
	Export() ([]byte, error)
	// Inherit receives what a backup has, nil if nothing, when that has been read whole. The rows
	// are restored only afterwards, and not at all if it fails.
	Inherit(exported []byte) error
}

// ledgerValue names the ledger in the stream of each table. No store keeps it.
const ledgerValue = "node/ledger"

func (f *Policy) writeLedger(out *frameWriter) error {
	if f.ledger == nil {
		return nil
	}
	b, err := f.ledger.Export()
	if err == nil {
		out.writeValue(ledgerValue, b)
	}
	return err
}

func (f *Policy) inherit(exported []byte) error {
	if f.ledger == nil {
		return nil
	}
	return f.ledger.Inherit(exported)
}
