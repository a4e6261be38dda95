package recovery

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/encoding/canon"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// A backup is one file that is encrypted in the age format. Its plaintext is backupMagic followed
// by a table stream, which is a sequence of frames. A frame consists of a letter, the length of its
// body as a uvarint, and the body. The frames hold, in order: the schema; the table's named values
// (metadata such as the key index); the record and blocks of each import; and the total number of
// rows.
//
// Future versions of choir can extend the format by adding named values, which this version
// restores without interpreting them. A backup contains none of the store's encryption keys; a
// restored store gets new keys.
const (
	backupMagic = "choir backup 3\n"
	frameSchema = 'S'
	frameValue  = 'V' // a named metadata value: its name, then its data
	frameImport = 'I'
	frameBlock  = 'B' // a block: its sequence number, hidden rows, origins and encoded rows
	frameEnd    = 'E'
	maxFrame    = 64 << 20
)

// Backup holds a snapshot of a table from which a backup is written.
type Backup struct {
	table  *table.Table
	sn     *engine.Snapshot
	ledger Ledger // the node's privacy ledger; may be nil
	// Receipts lists the erasure orders that were complete before the snapshot. It may be nil.
	Receipts []byte
	// HTTPToken is the bearer token of the node's prediction server. It may be empty.
	HTTPToken string
}

// NewBackup takes a snapshot of a table. ledger may be nil. The caller must close the result.
func NewBackup(t *table.Table, ledger Ledger) *Backup {
	return &Backup{table: t, sn: t.Snapshot(), ledger: ledger}
}

// Close releases the snapshot.
func (b *Backup) Close() { b.sn.Close() }

// SkipDamaged reads all rows, excludes the damaged blocks from the backup, and returns the number
// of rows excluded from each import.
func (b *Backup) SkipDamaged(ctx context.Context) ([]Loss, error) {
	damaged, err := b.sn.DamagedBlocks(ctx)
	if err != nil || len(damaged) == 0 {
		return nil, err
	}
	st := b.sn.State()
	r := Repair{Table: st.Schema.Name}
	for _, block := range damaged {
		r.noteLost(st.Import(block.ImportID), block.Len())
	}
	b.sn.Omit(damaged)
	return r.Lost, nil
}

// Write writes the backup to w as one age-encrypted file. If progress is not nil, it is called with
// the number of rows written and the total.
func (b *Backup) Write(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("back up %s: %w", b.table.Path(), engine.DiskError(err))
		}
	}()
	if b.sn.State().Schema == nil {
		return fmt.Errorf("%w, and has no rows", engine.ErrNoSchema)
	}
	sealed, err := seal.SealStream(w, lock)
	if err != nil {
		return err
	}
	if err := b.writePlain(ctx, sealed, progress); err != nil {
		return err
	}
	return sealed.Close()
}

// writePlain writes the plaintext of a backup.
func (b *Backup) writePlain(
	ctx context.Context, plain io.Writer, progress func(done, rows int64),
) error {
	if _, err := io.WriteString(plain, backupMagic); err != nil {
		return err
	}
	done, all := int64(0), b.sn.State().Len()
	return b.writeTable(ctx, plain, func(rows int64) {
		done += rows
		if progress != nil {
			progress(done, all)
		}
	})
}

// writeTable writes the table's schema, metadata and rows as a sequence of frames. After each
// block, it calls progress with the number of rows in that block.
func (b *Backup) writeTable(ctx context.Context, w io.Writer, progress func(rows int64)) error {
	if b.sn.State().Schema == nil {
		return fmt.Errorf("%w, and has no rows", engine.ErrNoSchema)
	}
	out := newFrameWriter(w)
	out.write(frameSchema, b.sn.State().Schema.Encode())
	err := b.writeValues(out)
	if err == nil {
		err = b.writeImports(ctx, out, progress)
	}
	if errors.Is(err, engine.ErrErased) {
		return fmt.Errorf("%w; start the backup again", err)
	}
	if engine.IsBlockError(err) {
		return fmt.Errorf("%w, or back up with --skip-damaged to omit the damaged rows", err)
	}
	if err != nil {
		return err
	}
	out.write(frameEnd, binary.AppendUvarint(nil, uint64(b.sn.State().Len())))
	return errors.Join(out.err, out.w.Flush())
}

func (b *Backup) writeValues(out *frameWriter) error {
	policy := b.table.Policy()
	if err := policy.LostTombstones(); err != nil {
		return err
	}
	// Write the current tombstones, although the rows come from an earlier snapshot. This is safe:
	// if an erasure had finished since the snapshot was taken, it would have invalidated the
	// snapshot, and the backup would fail.
	if stones := policy.Tombstones(); len(stones) > 0 {
		out.writeValue(table.TombstonesValue, stones.Encode())
	}
	if b.ledger != nil {
		exported, err := b.ledger.Export()
		if err != nil {
			return err
		}
		out.writeValue(ledgerValue, exported)
	}
	if b.Receipts != nil {
		out.writeValue(receiptsValue, b.Receipts)
	}
	if b.HTTPToken != "" {
		out.writeValue(httpTokenValue, []byte(b.HTTPToken))
	}
	for _, name := range b.sn.State().ValueNames("") {
		if !table.InBackups(name) {
			continue
		}
		value, err := b.sn.Value(name)
		if errors.Is(err, engine.ErrDamaged) {
			value, err = b.sn.RecoverValue(name)
		}
		if err != nil {
			return err
		}
		out.writeValue(name, value)
	}
	return out.err
}

func (b *Backup) writeImports(
	ctx context.Context, out *frameWriter, progress func(rows int64),
) error {
	var buffer engine.Rows
	blocks := b.sn.State().InOrder()
	for _, r := range b.sn.State().Imports {
		out.write(frameImport, r.Encode())
		for ; len(blocks) > 0 && blocks[0].ImportID == r.ID; blocks = blocks[1:] {
			block, err := b.sn.ExportBlock(blocks[0], &buffer)
			if err != nil {
				return err
			}
			out.write(frameBlock, blockHead(block), block.Plain)
			if err := errors.Join(out.err, ctx.Err()); err != nil {
				return err
			}
			progress(int64(blocks[0].Len()))
		}
	}
	return nil
}

// blockHead returns the header that precedes the rows in a frameBlock.
func blockHead(block engine.BlockData) []byte {
	var head canon.Writer
	head.Uint(block.Place)
	head.Bytes(block.Marks)
	head.Bytes(block.Origins)
	return head.Buf
}

// frameWriter writes the frames of a backup. After the first error, which is saved in err, writes
// do nothing.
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

// write writes a frame whose body is the concatenation of parts.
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

// A Ledger records the privacy budget that differentially private jobs have spent on a node's rows.
// It is included in backups.
type Ledger interface {
	// Export serialises the ledger for a backup.
	Export() ([]byte, error)
	// Inherit receives the ledger from a backup, or nil if the backup has none. It is called after
	// the whole backup has been read and before the rows are committed. If it fails, nothing is
	// restored.
	Inherit(exported []byte) error
}

// ledgerValue is the name of the metadata value that holds the node's privacy ledger in a backup.
// Tables themselves never store a value with this name.
const ledgerValue = "node/ledger"

// receiptsValue is the name of the metadata value that holds Backup.Receipts.
const receiptsValue = "node/receipts"

// httpTokenValue is the name of the metadata value that holds Backup.HTTPToken.
const httpTokenValue = "node/http-token"
