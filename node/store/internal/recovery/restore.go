package recovery

import (
	"bufio"
	"cmp"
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

// These constants are needed to read version 1 backups. Such a backup has one frame per row instead
// of one per block, and no named metadata values. Each feedback row is followed by a frame with the
// digest of its prediction id.
const (
	oldBackupMagic = "choir backup 1\n"
	// magicWithoutOrigins starts a backup whose blocks lack the origins of their rows.
	magicWithoutOrigins = "choir backup 2\n"
	frameRow            = 'R'
	frameFeedbackKey    = 'A'
)

// Errors returned for a backup that cannot be read.
var (
	ErrDamagedBackup = errors.New("the backup is damaged or incomplete, or the file is not a backup")
	ErrNoBackup      = errors.New(
		"the file is not a backup of a node's data, or was created by an incompatible version of choir")
)

// RestoreTable restores an encrypted single-table backup into the empty table t. ledger may be nil.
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
	if err := re.PassLedger(ledger, nil); err != nil {
		return err
	}
	return re.Commit(t)
}

// Restore is a transaction that fills an empty table from a backup.
type Restore struct {
	tx        *table.Tx
	ledger    []byte // the ledger in the backup; nil if there is none
	receipts  []byte // see Backup.Receipts
	httpToken string // see Backup.HTTPToken
	horizon   int64  // later arrival times come from a wrong clock
	newest    int64  // see RestoredUntil
}

const restoredValue = engine.LocalPrefix + "restored"

// RestoredUntil returns the Unix time at which the newest restored row first arrived, or 0.
func RestoredUntil(sn *engine.Snapshot) int64 {
	b, _ := sn.Value(restoredValue) // the value is in memory, so reading cannot fail
	at, _ := binary.Varint(b)
	return at
}

func (r *Restore) noteArrival(at int64) {
	if at <= r.horizon {
		r.newest = max(r.newest, at)
	}
}

// Summary describes a committed restore.
type Summary struct {
	Tables     []string
	Receipts   []byte  // see Backup.Receipts
	HTTPToken  string  // see Backup.HTTPToken
	ErasedRows int     // rows that were left out, because they were erased after the backup
	ErasedAt   []int64 // Unix times of the node's erasures that the backup lacks; may repeat
}

// AddTo adds the table to a summary. Call it after Commit.
func (r *Restore) AddTo(s *Summary) {
	s.Receipts, s.ErasedRows = r.receipts, s.ErasedRows+r.tx.ReplayedRows
	s.HTTPToken = r.httpToken
	for _, stones := range r.tx.Replayed {
		for _, stone := range stones {
			// An import may have blocked further records of an erased customer.
			if stone.Erased != 0 {
				s.ErasedAt = append(s.ErasedAt, stone.Erased)
			}
		}
	}
}

// BeginRestore starts a restore into t. The caller must always call Abort, even after Commit.
func BeginRestore(t *table.Table) (*Restore, error) {
	tx, err := t.BeginRestore()
	if err != nil {
		return nil, err
	}
	return &Restore{tx: tx, horizon: t.Now().AddDate(0, 0, 1).Unix()}, nil
}

// Abort ends the restore. Unless it was committed, nothing is restored.
func (r *Restore) Abort() { r.tx.Abort() }

// Read loads the named table's backup into the transaction, and then acquires the table's edit
// lock. `plain` is the decrypted backup, as provided by Archive.Each.
func (r *Restore) Read(name string, plain io.Reader) error {
	if err := r.read(plain); err != nil {
		return err
	}
	if r.tx.Schema().Name != name {
		return ErrDamagedBackup
	}
	return nil
}

// PassLedger merges the backup's privacy ledger into the given ledger of the node. The node thus
// accounts for the budget already spent on the restored rows. Call it before those rows become
// available for use. It then shows the backup's ledger to `also`. Either argument may be nil.
func (r *Restore) PassLedger(to Ledger, also func(ledger []byte) error) (err error) {
	if to != nil {
		err = to.Inherit(r.ledger)
	}
	if err == nil && also != nil {
		err = also(r.ledger)
	}
	return err
}

// Commit commits the restored data. `emptied` is the empty table that the restore replaces, or nil.
// That table may still record when each of its deleted rows was first seen. Commit copies these
// dates to the restored table; see table.Tx.KeepFirstSeen.
func (r *Restore) Commit(emptied *table.Table) error {
	if err := r.tx.KeepFirstSeen(emptied); err != nil {
		return err
	}
	if err := r.tx.PutValue(restoredValue, binary.AppendVarint(nil, r.newest)); err != nil {
		return err
	}
	return r.tx.Commit()
}

// noBackupError returns the error for input that does not start like a backup. err is the read
// error, if any.
func noBackupError(err error) error {
	if errors.Is(err, seal.ErrSealed) {
		return errors.Join(ErrNoBackup, backupError(err))
	}
	return ErrNoBackup
}

// backupError adds an explanation to an error from decrypting a backup.
func backupError(err error) error {
	switch {
	case errors.Is(err, seal.ErrRecipient):
		return fmt.Errorf("the backup was encrypted with a different key or passphrase: %w", err)
	case errors.Is(err, seal.ErrSealed):
		return fmt.Errorf("%w: %w", ErrDamagedBackup, err)
	}
	return err
}

func isTableMagic(magic string) bool {
	return magic == backupMagic || magic == magicWithoutOrigins || magic == oldBackupMagic
}

// read reads the plaintext of a table's backup of any version, up to io.EOF. On success, the
// transaction holds the edit lock and is ready to commit.
func (r *Restore) read(plain io.Reader) error {
	in := bufio.NewReaderSize(plain, 1<<16)
	magic := make([]byte, len(backupMagic))
	_, err := io.ReadFull(in, magic)
	if err != nil || !isTableMagic(string(magic)) {
		return noBackupError(err)
	}
	if err := r.readTable(in, string(magic)); err != nil {
		return err
	}
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there is unexpected data after the end of the backup"),
			backupError(err))
	}
	return r.Lock()
}

// Lock acquires the edit lock, so that no rows can be added to the table. It fails if rows have
// been added since the restore started.
func (r *Restore) Lock() error {
	if err := r.tx.Lock(context.Background()); err != nil {
		return err
	}
	if len(r.tx.Base().Imports) > 0 {
		return errors.New("rows were added during the restore; restore into an empty store")
	}
	return nil
}

// streamReader reads the frames of one table's backup, and adds their contents to the restore
// transaction.
type streamReader struct {
	*Restore
	old        bool // true for a version 1 backup
	hasOrigins bool // true from version 3
	// lenient is a copy of the backup's schema in which every column is optional. Restored rows are
	// validated against this copy, because a row may have been stored before a required column was
	// added.
	lenient      *schemas.Schema
	imports      []*engine.ImportRecord // imports read so far
	to           *engine.Appender       // appender of the current import
	want         int                    // number of rows that the current import should have
	got          int                    // rows of the current import read so far
	last         uint64                 // position (Block.Place) of the last block read
	feedbackRows int                    // rows of the current import that have a feedback key
	rows         uint64                 // rows read so far, over all imports
	batch        engine.Rows
	// row holds a feedback row of a version 1 backup until the next frame supplies the row's
	// feedback key.
	row schemas.Row
}

// readTable reads the frames of one table's backup, and stops right after the last frame. `magic`
// gives the backup's version.
func (r *Restore) readTable(in *bufio.Reader, magic string) error {
	re := &streamReader{Restore: r, old: magic == oldBackupMagic, hasOrigins: magic == backupMagic}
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

// readFrame reads the body of the next frame into *body, and returns the frame's kind.
func readFrame(in *bufio.Reader, body *[]byte) (byte, error) {
	kind, err := in.ReadByte()
	if err != nil {
		return 0, err
	}
	n, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, err
	}
	if n > maxFrame && kind == frameSchema { // it lists all of the table's items
		// The buffer grows as bytes arrive, so a wrong size allocates nothing.
		*body, err = io.ReadAll(io.LimitReader(in, int64(n)))
		if err == nil && uint64(len(*body)) < n {
			err = io.ErrUnexpectedEOF
		}
		return kind, err
	}
	if n > maxFrame {
		return 0, fmt.Errorf("the backup contains a record of %d bytes, which exceeds the maximum size",
			n)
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
		if name := r.String(); r.Err() == nil && table.InBackups(name) {
			value := body[len(binary.AppendUvarint(nil, uint64(len(name))))+len(name):]
			switch name {
			case ledgerValue:
				re.ledger = slices.Clone(value)
			case receiptsValue:
				re.receipts = slices.Clone(value)
			case httpTokenValue:
				re.httpToken = string(value)
			default:
				return re.tx.RestoreValue(name, value)
			}
			return nil
		}
	case kind == frameBlock && re.to != nil && !re.old:
		return re.takeBlock(body)
	case kind == frameRow && re.to != nil && re.old:
		return re.takeRow(body)
	case kind == frameFeedbackKey && re.row != nil && len(body) == len(engine.FeedbackKey{}):
		re.feedbackRows++
		return re.addOld(engine.FeedbackKey(body))
	}
	return fmt.Errorf("the backup contains an unexpected record of type %q", kind)
}

func (re *streamReader) takeSchema(body []byte) error {
	schema, err := schemas.ParseSchema(body)
	if err != nil {
		return err
	}
	re.tx.SetSchema(schema)
	re.tx.RemoveTokenIndex() // an emptied table may have one, which must not mix with the backup's
	lenient := *schema
	lenient.Columns = slices.Clone(schema.Columns)
	for i := range lenient.Columns {
		lenient.Columns[i].Required = false
	}
	re.lenient = &lenient
	return nil
}

// takeImport finishes the current import and starts the next one.
func (re *streamReader) takeImport(body []byte) error {
	if err := re.checkImport(); err != nil {
		return err
	}
	var r engine.ImportRecord
	err := json.Unmarshal(body, &r)
	if err == nil && r.Feedback && slices.ContainsFunc(re.imports,
		func(r *engine.ImportRecord) bool { return r.Feedback }) {
		err = errors.New("there is more than one feedback import")
	}
	if err != nil {
		return fmt.Errorf("import %d of the backup: %w", len(re.imports)+1, err)
	}
	if re.to != nil { // release the memory of the previous import's appender
		if err := re.to.Close(); err != nil {
			return err
		}
	}
	re.noteArrival(r.Time.Unix())
	if r.Open {
		r.FirstID = cmp.Or(r.FirstID, r.ID)
	}
	r.ID = re.tx.NewImportID()
	re.to, re.want, re.got, re.last, re.feedbackRows = re.tx.AddImport(r), r.Rows+r.Hidden, 0, 0, 0
	re.to.Now, re.imports = r.Time.Unix(), append(re.imports, re.to.Import)
	return nil
}

func (re *streamReader) takeBlock(body []byte) error {
	tx, rows, r := re.tx, &re.batch, canon.NewReader(body)
	block := engine.BlockData{Place: r.Uint(), Marks: r.Bytes()}
	if re.hasOrigins {
		block.Origins = r.Bytes()
	}
	block.Plain = r.Fixed(r.Left())
	if r.Err() != nil || block.Place <= re.last || block.Place > math.MaxInt64 ||
		tx.Changed(block.Place) || block.Decode(tx.Shape(), rows) != nil {
		return fmt.Errorf("the rows after row %d of import %s are malformed", re.got,
			re.to.Import.File)
	}
	for i, m := range rows.Meta {
		re.got++
		re.noteArrival(max(m.Arrived, m.Matured))
		if schemas.CheckStored(re.lenient, rows.Row(i)) != nil || engine.CheckPart(m.Part) != nil {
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
	return fmt.Errorf("row %d of import %s does not match the schema", re.got, re.to.Import.File)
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

// addOld adds the most recently read row of a version 1 backup.
func (re *streamReader) addOld(key engine.FeedbackKey) error {
	meta := engine.WithFeedbackKey(engine.Meta{Part: re.to.Import.PartOf(re.got)}, key)
	_, err := re.to.AddUnchecked(re.row, meta)
	re.row = nil
	return err
}

// checkImport checks that the current import is complete.
func (re *streamReader) checkImport() error {
	switch {
	case re.to == nil:
	case re.got != re.want:
		return fmt.Errorf("import %s has %d rows in the backup; expected %d", re.to.Import.File, re.got,
			re.want)
	case re.to.Import.Feedback && re.feedbackRows != re.got:
		return fmt.Errorf("the backup has %d feedback rows, but %d prediction ids; expected one "+
			"id per row", re.got,
			re.feedbackRows)
	case !re.to.Import.Feedback && re.feedbackRows > 0:
		return fmt.Errorf("import %s contains prediction outcomes, but is not marked as feedback",
			re.to.Import.File)
	}
	return nil
}

// checkEnd handles the last frame of a table's backup. It returns an error if the schema or any
// rows are missing.
func (re *streamReader) checkEnd(body []byte) error {
	if n, k := binary.Uvarint(body); k != len(body) || n != re.rows {
		return fmt.Errorf("the backup should have %d rows, but has %d", n, re.rows)
	}
	if re.lenient == nil {
		return errors.New("the backup has no schema")
	}
	return re.checkImport()
}
