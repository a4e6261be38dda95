package recovery

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Backups of earlier versions have a frame for each row in place of blocks, and no values. Each row
// of feedback is followed by the digest of its prediction's id.
const (
	oldBackupMagic   = "choir backup 1\n"
	frameRow         = 'R'
	frameFeedbackKey = 'A'
)

// Errors about a backup that cannot be read.
var (
	ErrDamagedBackup = errors.New("the backup is damaged or incomplete, or this is not a backup")
	ErrNoBackup      = errors.New(
		"this is not a backup of a store, or another version of choir made it")
)

// RestoreTable restores the encrypted backup of one table into an empty one. ledger may be nil.
func RestoreTable(t *table.Table, r io.Reader, unlock seal.Unlock, ledger Ledger) error {
	re, err := BeginRestore(t)
	if err != nil {
		return err
	}
	defer re.Abort()
	plain, err := seal.OpenStream(r, unlock)
	if err != nil {
		return backupError(err)
	}
	if err := re.read(plain); err != nil {
		return err
	}
	if err := re.PassLedger(ledger); err != nil {
		return err
	}
	return re.Commit(t)
}

// Restore is a transaction that fills an empty table from a backup.
type Restore struct {
	tx     *table.Tx
	ledger []byte // of the backup; nil if it has none
}

// BeginRestore starts a restore. The caller must abort it, also after Commit.
func BeginRestore(t *table.Table) (*Restore, error) {
	tx, err := t.BeginRestore()
	if err != nil {
		return nil, err
	}
	return &Restore{tx: tx}, nil
}

// Abort ends the restore. Unless it was committed, nothing is restored.
func (r *Restore) Abort() { r.tx.Abort() }

// Read reads the plaintext of the named table, as Archive.Each gives it, and takes the edit lock.
func (r *Restore) Read(name string, plain io.Reader) error {
	if err := r.read(plain); err != nil {
		return err
	}
	if r.tx.Schema().Name != name {
		return ErrDamagedBackup
	}
	return nil
}

// PassLedger gives the backup's ledger to that of the node, which may be nil. The rows must not be
// put into use before.
func (r *Restore) PassLedger(to Ledger) error {
	if to == nil {
		return nil
	}
	return to.Inherit(r.ledger)
}

// Commit stores what was read. emptied is the table that this one replaces, and may be nil: its
// keys keep the day on which they were first seen.
func (r *Restore) Commit(emptied *table.Table) error {
	if err := r.tx.KeepFirstSeen(emptied); err != nil {
		return err
	}
	return r.tx.Commit()
}

// noBackupError explains why the start of a backup was not found.
func noBackupError(err error) error {
	if errors.Is(err, seal.ErrSealed) {
		return errors.Join(ErrNoBackup, backupError(err))
	}
	return ErrNoBackup
}

// backupError explains why a backup cannot be opened.
func backupError(err error) error {
	switch {
	case errors.Is(err, seal.ErrRecipient):
		return fmt.Errorf("the backup is for another key or passphrase: %w", err)
	case errors.Is(err, seal.ErrSealed):
		return fmt.Errorf("%w: %w", ErrDamagedBackup, err)
	}
	return err
}

// read reads the plaintext of a backup of either version, up to io.EOF. Afterwards the transaction
// holds the lock, and is ready to commit.
func (r *Restore) read(plain io.Reader) error {
	in := bufio.NewReaderSize(plain, 1<<16)
	magic := make([]byte, len(backupMagic))
	_, err := io.ReadFull(in, magic)
	old := string(magic) == oldBackupMagic
	if err != nil || !old && string(magic) != backupMagic {
		return noBackupError(err)
	}
	if err := r.readTable(in, old); err != nil {
		return err
	}
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there is data after the end of the backup"),
			backupError(err))
	}
	return r.Lock()
}

// Lock takes the edit lock, so that no row arrives from now on. It fails if one has.
func (r *Restore) Lock() error {
	if err := r.tx.Lock(context.Background()); err != nil {
		return err
	}
	if len(r.tx.Base().Imports) > 0 {
		return errors.New("rows were added in the meantime; restore into an empty store")
	}
	return nil
}

// streamReader reads the stream of a table.
type streamReader struct {
	*Restore
	old bool // the stream is of the first version
	// the backup's, without required values: rows may be older than a column
	lenient      *schemas.Schema
	imports      []*engine.ImportRecord // so far
	to           *engine.Appender       // the import to which rows belong
	want         int                    // its number of rows, by its record
	got          int                    // its rows so far
	last         uint64                 // place of its last block
	feedbackRows int                    // its rows that have a feedback key
	rows         uint64                 // of all imports
	batch        engine.Rows
	row          schemas.Row // an old row of feedback that awaits its key
}

// readTable reads the stream of a table, and no byte more.
func (r *Restore) readTable(in *bufio.Reader, old bool) error {
	re := &streamReader{Restore: r, old: old}
	var body []byte
	for {
		kind, err := readFrame(in, &body)
		if err != nil {
			return backupError(err)
		}
		if kind == frameEnd {
			return re.checkEnd(body)
		}
		if err := re.take(kind, body); err != nil {
			return err
		}
	}
}

// readFrame reads the next frame into a buffer, and returns its kind.
func readFrame(in *bufio.Reader, body *[]byte) (byte, error) {
	kind, err := in.ReadByte()
	if err != nil {
		return 0, err
	}
	n, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, err
	}
	if n > maxFrame {
		return 0, fmt.Errorf("the backup has a part of %d bytes, which is too long", n)
	}
	*body = slices.Grow((*body)[:0], int(n))[:n]
	_, err = io.ReadFull(in, *body)
	return kind, err
}

func (re *streamReader) take(kind byte, body []byte) error {
	switch {
	case kind == frameSchema && re.lenient == nil:
		return re.takeSchema(body)
	case kind == frameImport && re.lenient != nil:
		return re.takeImport(body)
	case kind == frameValue && re.lenient != nil && !re.old:
		r := canon.NewReader(body)
		if name := r.String(); r.Err() == nil && engine.InBackups(name) {
			value := body[len(binary.AppendUvarint(nil, uint64(len(name))))+len(name):]
			if name == ledgerValue {
				re.ledger = slices.Clone(value)
				return nil
			}
			return re.tx.PutValue(name, value)
		}
	case kind == frameBlock && re.to != nil && !re.old:
		return re.takeBlock(body)
	case kind == frameRow && re.to != nil && re.old:
		return re.takeRow(body)
	case kind == frameFeedbackKey && re.row != nil && len(body) == len(engine.FeedbackKey{}):
		re.feedbackRows++
		return re.addOld(engine.FeedbackKey(body))
	}
	return fmt.Errorf("the backup has a part %q in the wrong place", kind)
}

func (re *streamReader) takeSchema(body []byte) error {
	schema, err := schemas.ParseSchema(body)
	if err != nil {
		return err
	}
	re.tx.SetSchema(schema)
	lenient := *schema
	lenient.Columns = slices.Clone(schema.Columns)
	for i := range lenient.Columns {
		lenient.Columns[i].Required = false
	}
	re.lenient = &lenient
	return nil
}

// takeImport ends an import and starts the next.
func (re *streamReader) takeImport(body []byte) error {
	if err := re.checkImport(); err != nil {
		return err
	}
	var r engine.ImportRecord
	err := json.Unmarshal(body, &r)
	if err == nil && r.Feedback && slices.ContainsFunc(re.imports,
		func(r *engine.ImportRecord) bool { return r.Feedback }) {
		err = errors.New("it is feedback, as an earlier one is")
	}
	if err != nil {
		return fmt.Errorf("import %d of the backup: %w", len(re.imports)+1, err)
	}
	if re.to != nil { // only the newest import needs an appender, and its memory
		if err := re.to.Close(); err != nil {
			return err
		}
	}
	r.ID = re.tx.NewImportID()
	re.to, re.want, re.got, re.last, re.feedbackRows = re.tx.AddImport(r), r.Rows+r.Hidden, 0, 0, 0
	re.to.Now, re.imports = r.Time.Unix(), append(re.imports, re.to.Import)
	return nil
}

func (re *streamReader) takeBlock(body []byte) error {
	tx, rows, r := re.tx, &re.batch, canon.NewReader(body)
	block := engine.BlockData{Place: r.Uint(), Marks: r.Bytes()}
	if r.Err() == nil {
		block.Plain = body[len(blockHead(block)):]
	}
	if r.Err() != nil || block.Place <= re.last || block.Place > math.MaxInt64 ||
		tx.Changed(block.Place) || block.Decode(tx.Shape(), rows) != nil {
		return fmt.Errorf("the rows after row %d of import %s are malformed", re.got,
			re.to.Import.File)
	}
	for i, m := range rows.Meta {
		re.got++
		if re.lenient.Check(rows.Row(i)) != nil || engine.CheckPart(m.Part) != nil {
			return re.unfit()
		}
		if rows.FeedbackKey(i) != (engine.FeedbackKey{}) {
			re.feedbackRows++
		}
	}
	re.last, re.rows = block.Place, re.rows+uint64(rows.Len())
	return tx.RestoreBlock(re.to.Import.ID, rows)
}

func (re *streamReader) unfit() error {
	return fmt.Errorf("row %d of import %s does not fit the schema", re.got, re.to.Import.File)
}

func (re *streamReader) takeRow(body []byte) (err error) {
	re.got++
	re.rows++
	if re.row, err = re.tx.Schema().DecodeRow(body); err != nil {
		return re.unfit()
	}
	if re.to.Import.Feedback {
		return nil
	}
	return re.addOld(engine.FeedbackKey{})
}

// addOld adds the row that was read last.
func (re *streamReader) addOld(key engine.FeedbackKey) error {
	meta := engine.WithFeedbackKey(engine.Meta{Part: re.to.Import.PartOf(re.got)}, key)
	_, err := re.to.AddUnchecked(re.row, meta)
	re.row = nil
	return err
}

// checkImport checks that the newest import is complete.
func (re *streamReader) checkImport() error {
	switch {
	case re.to == nil:
	case re.got != re.want:
		return fmt.Errorf("import %s has %d rows in the backup, want %d", re.to.Import.File, re.got,
			re.want)
	case re.to.Import.Feedback && re.feedbackRows != re.got:
		return fmt.Errorf("the backup has %d rows of feedback for %d predictions", re.got,
			re.feedbackRows)
	case !re.to.Import.Feedback && re.feedbackRows > 0:
		return fmt.Errorf("import %s answers predictions, but is no feedback", re.to.Import.File)
	}
	return nil
}

// checkEnd checks that the stream is complete.
func (re *streamReader) checkEnd(body []byte) error {
	if n, k := binary.Uvarint(body); k != len(body) || n != re.rows {
		return fmt.Errorf("the backup should have %d rows and has %d", n, re.rows)
	}
	if re.lenient == nil {
		return errors.New("the backup has no schema")
	}
	return re.checkImport()
}
