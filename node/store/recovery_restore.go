package store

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
	"choir.example/privacy/seal"
)

// Backups of earlier versions have a frame for each row in place of blocks, and no values. Each row
// of feedback is followed by the digest of its prediction's id.
const (
	oldBackupMagic   = "choir backup 1\n"
	frameRow         = 'R'
	frameFeedbackKey = 'A'
)

// Restore reads a backup into a store without rows. It restores everything, or nothing if the
// backup is damaged, cut short or for another key, or if ctx ends. Imports get new keys and ids.
// progress may be nil; it receives numbers of bytes. size is the size of the backup, 0 if unknown.
func (t *Store) Restore(
	ctx context.Context, r io.Reader, unlock seal.Unlock, size int64, progress func(done, size int64),
) ([]Import, error) {
	if err := t.restore(NewInput(ctx, r, &Source{Size: size, Progress: progress}, 0),
		unlock); err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", t.path, err)
	}
	return t.List(), nil
}

func (t *Store) restore(r io.Reader, unlock seal.Unlock) error {
	tx, err := t.beginRestore()
	if err != nil {
		return err
	}
	defer tx.Abort()
	plain, err := seal.OpenStream(r, unlock)
	if err != nil {
		return backupError(err)
	}
	if err := tx.readBackup(plain); err != nil {
		return err
	}
	if err := t.policy.inherit(tx.ledger); err != nil {
		return err
	}
	return tx.commitRestore(t)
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

// beginRestore starts a change of a store without rows. The caller must abort it.
func (t *Store) beginRestore() (*change, error) {
	tx := t.Begin()
	t.mu.Lock()
	alone := t.staging == 1
	t.mu.Unlock()
	if !alone || len(tx.base.state.Imports) > 0 {
		tx.Abort()
		return nil, ErrHoldsRows
	}
	tx.restore = true
	return tx, nil
}

// readBackup reads the plaintext of a backup of either version, up to io.EOF. Afterwards the change
// holds the lock, and is ready to commit.
func (tx *change) readBackup(plain io.Reader) error {
	in := bufio.NewReaderSize(plain, 1<<16)
	magic := make([]byte, len(backupMagic))
	_, err := io.ReadFull(in, magic)
	old := string(magic) == oldBackupMagic
	if err != nil || !old && string(magic) != backupMagic {
		return errors.Join(ErrNoBackup, onlyIf(errors.Is(err, seal.ErrSealed), backupError(err)))
	}
	if err := tx.readTable(in, old); err != nil {
		return err
	}
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there is data after the end of the backup"), backupError(err))
	}
	return tx.lockEmpty()
}

// lockEmpty takes the lock for a restore.
func (tx *change) lockEmpty() error {
	if err := tx.Lock(context.Background()); err != nil {
		return err
	}
	if len(tx.base.state.Imports) > 0 {
		return errors.New("rows were added in the meantime; restore into an empty store")
	}
	return nil
}

// restorer reads the stream of a table.
type restorer struct {
	tx           *change
	old          bool            // the stream is of the first version
	lenient      *schemas.Schema // the backup's, without required values: rows may be older than a column
	to           *Appender       // the import to which rows belong
	want         int             // its number of rows, by its record
	got          int             // its rows so far
	last         uint64          // place of its last block
	feedbackRows int             // its rows that have an answer
	rows         uint64          // of all imports
	batch        Batch
	row          schemas.Row // an old row of feedback that awaits its answer
}

// readTable reads the stream of a table, and no byte more.
func (tx *change) readTable(in *bufio.Reader, old bool) error {
	re := &restorer{tx: tx, old: old}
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

func (re *restorer) take(kind byte, body []byte) error {
	switch {
	case kind == frameSchema && re.lenient == nil:
		return re.takeSchema(body)
	case kind == frameImport && re.lenient != nil:
		return re.takeImport(body)
	case kind == frameValue && re.lenient != nil && !re.old:
		r := canon.NewReader(body)
		if name := r.String(); r.Err() == nil && InBackups(name) {
			value := body[len(binary.AppendUvarint(nil, uint64(len(name))))+len(name):]
			if name == ledgerValue {
				re.tx.ledger = slices.Clone(value)
				return nil
			}
			return re.tx.PutValue(name, value)
		}
	case kind == frameBlock && re.to != nil && !re.old:
		return re.takeBlock(body)
	case kind == frameRow && re.to != nil && re.old:
		return re.takeRow(body)
	case kind == frameFeedbackKey && re.row != nil && len(body) == len(FeedbackKey{}):
		re.feedbackRows++
		return re.addOld(FeedbackKey(body))
	}
	return fmt.Errorf("the backup has a part %q in the wrong place", kind)
}

func (re *restorer) takeSchema(body []byte) error {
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
func (re *restorer) takeImport(body []byte) error {
	if err := re.checkImport(); err != nil {
		return err
	}
	var r ImportRecord
	err := json.Unmarshal(body, &r)
	if err == nil && r.Feedback && slices.ContainsFunc(re.tx.added,
		func(r *ImportRecord) bool { return r.Feedback }) {
		err = errors.New("it is feedback, as an earlier one is")
	}
	if err != nil {
		return fmt.Errorf("import %d of the backup: %w", len(re.tx.added)+1, err)
	}
	if re.to != nil { // only the newest import needs an appender, and its memory
		re.to.flush()
		re.tx.appenders = nil
		if re.to.err != nil {
			return re.to.err
		}
	}
	r.ID = re.tx.NewImportID()
	re.to, re.want, re.got, re.last, re.feedbackRows = re.tx.AddImport(r), r.Rows+r.Hidden, 0, 0, 0
	re.to.Now = r.Time.Unix()
	return nil
}

func (re *restorer) takeBlock(body []byte) error {
	tx, rows, r := re.tx, &re.batch, canon.NewReader(body)
	place, marks := r.Uint(), r.Bytes()
	var head canon.Writer
	head.Uint(place)
	head.Bytes(marks)
	if r.Err() != nil || place <= re.last || place > math.MaxInt64 || tx.written[place] != nil ||
		rows.decode(body[len(head.Buf):], tx.shape.Width(), nil) != nil ||
		applyMarks(marks, rows.Meta) != nil {
		return fmt.Errorf("the rows after row %d of import %s are malformed", re.got, re.to.Import.File)
	}
	for i, m := range rows.Meta {
		re.got++
		if re.lenient.Check(rows.Row(i)) != nil || CheckPart(m.Part) != nil {
			return re.unfit()
		}
		if m.feedbackKey != (FeedbackKey{}) {
			re.feedbackRows++
		}
	}
	for last := tx.db.lastPlace.Load(); last < place; last = tx.db.lastPlace.Load() {
		tx.db.lastPlace.CompareAndSwap(last, place)
	}
	rows.place, re.last, re.rows = place, place, re.rows+uint64(rows.Len())
	return tx.write(re.to.Import.ID, rows)
}

func (re *restorer) unfit() error {
	return fmt.Errorf("row %d of import %s does not fit the schema", re.got, re.to.Import.File)
}

func (re *restorer) takeRow(body []byte) (err error) {
	re.got++
	re.rows++
	if re.row, err = re.tx.schema.DecodeRow(body); err != nil {
		return re.unfit()
	}
	if re.to.Import.Feedback {
		return nil
	}
	return re.addOld(FeedbackKey{})
}

// addOld adds the row that was read last.
func (re *restorer) addOld(answer FeedbackKey) error {
	_, err := re.to.AddUnchecked(re.row, Meta{Part: re.to.Import.PartOf(re.got), feedbackKey: answer})
	re.row = nil
	return err
}

// checkImport checks that the newest import is complete.
func (re *restorer) checkImport() error {
	switch {
	case re.to == nil:
	case re.got != re.want:
		return fmt.Errorf("import %s has %d rows in the backup, want %d", re.to.Import.File, re.got,
			re.want)
	case re.to.Import.Feedback && re.feedbackRows != re.got:
		return fmt.Errorf("the backup has %d rows of feedback for %d predictions", re.got, re.feedbackRows)
	case !re.to.Import.Feedback && re.feedbackRows > 0:
		return fmt.Errorf("import %s answers predictions, but is no feedback", re.to.Import.File)
	}
	return nil
}

// checkEnd checks that the stream is complete.
func (re *restorer) checkEnd(body []byte) error {
	if n, k := binary.Uvarint(body); k != len(body) || n != re.rows {
		return fmt.Errorf("the backup should have %d rows and has %d", n, re.rows)
	}
	if re.lenient == nil {
		return errors.New("the backup has no schema")
	}
	return re.checkImport()
}
