package store

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"

	"choir.example/model/data"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// A backup is one age file. Its plaintext is backupMagic and then frames. A frame is a letter, the
// length of its body as a uvarint, and the body. The frames are the schema; for each import its
// record and rows, and for feedback also the digests of the predictions' ids; and last the number
// of rows. A backup has no keys: a restored store gets new ones.
const (
	backupMagic  = "choir backup 1\n"
	frameSchema  = 'S'
	frameImport  = 'I'
	frameRow     = 'R'
	frameAnswer  = 'A'
	frameEnd     = 'E'
	maxFrame     = 64 << 20
	backupPieces = 1024 // rows read in one transaction
)

// Backup writes schema, imports, rows and feedback as one age file. It leaves out the node's
// identity. An interrupted backup lacks its end, and Restore refuses it. progress may be nil; it
// receives numbers of rows.
func (s *Store) Backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) error {
	if err := s.backup(ctx, w, lock, progress); err != nil {
		return fmt.Errorf("back up %s: %w", s.path, diskError(err))
	}
	return nil
}

func (s *Store) backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) error {
	s.mu.RLock()
	schema, imports := s.Schema(), s.copies()
	s.mu.RUnlock()
	if schema == nil {
		return fmt.Errorf("%w, and no rows", ErrNoSchema)
	}
	if progress == nil {
		progress = func(int64, int64) {}
	}
	sealed, err := seal.SealStream(w, lock)
	if err != nil {
		return err
	}
	var done, all int64
	for _, h := range imports {
		all += int64(h.Rows)
	}
	out := newFrameWriter(sealed)
	out.text(backupMagic)
	out.write(frameSchema, schema.Encode())
	for _, h := range imports {
		record, err := json.Marshal(h.record)
		if err != nil {
			return err
		}
		out.write(frameImport, record)
		for from := 1; from <= h.Rows; from += backupPieces {
			rows, answers, err := s.readPiece(h, from)
			if err != nil {
				return err
			}
			for i, row := range rows {
				out.write(frameRow, row)
				if h.Feedback {
					out.write(frameAnswer, answers[from+i])
				}
			}
			if err := errors.Join(out.err, ctx.Err()); err != nil {
				return err
			}
			done += int64(len(rows))
			progress(done, all)
		}
	}
	out.write(frameEnd, binary.AppendUvarint(nil, uint64(all)))
	return errors.Join(out.err, out.w.Flush(), sealed.Close())
}

// readPiece decrypts some rows of an import and finds the predictions that they answer. The store
// can be used between two pieces.
func (s *Store) readPiece(
	h *storedImport, from int,
) (rows [][]byte, answers map[int][]byte, err error) {
	if h.Feedback {
		s.mu.RLock()
		defer s.mu.RUnlock()
		if now := s.stored[h.ID]; now != nil && now.moves != h.moves {
			return nil, nil, errors.New("a basket was corrected in the meantime; start the backup again")
		}
	}
	answers = map[int][]byte{}
	last := min(h.Rows, from+backupPieces-1)
	err = s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketRows).Bucket([]byte(h.ID))
		if b == nil {
			return fmt.Errorf("import %s was deleted in the meantime; start the backup again", h.ID)
		}
		for n := from; n <= last; n++ {
			plain, err := h.box.Open(rowPlace(h.ID, n), b.Get(rowKey(n)))
			if err != nil {
				return fmt.Errorf("row %d of import %s: %w", n, h.ID, err)
			}
			rows = append(rows, plain)
		}
		if !h.Feedback {
			return nil
		}
		return tx.Bucket(bucketAnswers).ForEach(func(k, v []byte) error {
			if n := int(binary.BigEndian.Uint64(v)); n >= from && n <= last {
				answers[n] = bytes.Clone(k)
			}
			return nil
		})
	})
	return rows, answers, err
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

func (f *frameWriter) write(kind byte, body []byte) {
	f.text(string(binary.AppendUvarint([]byte{kind}, uint64(len(body)))))
	if f.err == nil {
		_, f.err = f.w.Write(body)
	}
}

// Restore reads a backup into a store without rows. It restores everything, or nothing if the
// backup is damaged, cut short or for another key, or if ctx ends. Imports get new keys and ids.
// progress may be nil; it receives numbers of bytes. size is the size of the backup, 0 if unknown.
func (s *Store) Restore(
	ctx context.Context, r io.Reader, unlock seal.Unlock, size int64, progress func(done, size int64),
) ([]Import, error) {
	if err := s.restore(newInput(ctx, r, &Source{Size: size, Progress: progress}, 0),
		unlock); err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", s.path, err)
	}
	return s.List(), nil
}

// restorer is a restore under way.
type restorer struct {
	s       *Store
	in      *bufio.Reader
	schema  *data.Schema
	imports []*importWriter
	answers [][]byte // digest of the prediction's id, for each row of feedback
	rows    uint64
}

func (s *Store) restore(r io.Reader, unlock seal.Unlock) error {
	if err := s.lockEmpty(); err != nil {
		return err
	}
	defer s.endImport()
	plain, err := seal.OpenStream(r, unlock)
	if err != nil {
		return backupError(err)
	}
	re := &restorer{s: s, in: bufio.NewReaderSize(plain, 1<<16)}
	if err = re.read(); err == nil {
		err = re.commit()
	}
	if err != nil {
		for _, f := range re.imports {
			f.abort()
		}
	}
	return err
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

// lockEmpty keeps others from setting a schema while an empty store is restored.
func (s *Store) lockEmpty() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.stored) > 0 || s.underway > 0 {
		return ErrHoldsRows
	}
	s.underway++
	return nil
}

func (re *restorer) read() error {
	magic := make([]byte, len(backupMagic))
	if _, err := io.ReadFull(re.in, magic); err != nil || string(magic) != backupMagic {
		return errors.Join(ErrNoBackup, onlyIf(errors.Is(err, seal.ErrSealed), backupError(err)))
	}
	for {
		kind, body, err := re.frame()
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

func (re *restorer) frame() (byte, []byte, error) {
	kind, err := re.in.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	n, err := binary.ReadUvarint(re.in)
	if err != nil {
		return 0, nil, err
	}
	if n > maxFrame {
		return 0, nil, fmt.Errorf("the backup has a part of %d bytes, which is too long", n)
	}
	body := make([]byte, n)
	_, err = io.ReadFull(re.in, body)
	return kind, body, err
}

func (re *restorer) take(kind byte, body []byte) error {
	var now *importWriter // the import to which rows belong
	if n := len(re.imports); n > 0 {
		now = re.imports[n-1]
	}
	switch {
	case kind == frameSchema && re.schema == nil:
		schema, err := data.ParseSchema(body)
		re.schema = schema
		return err
	case kind == frameImport && re.schema != nil:
		return re.begin(body)
	case kind == frameRow && now != nil:
		row, err := re.schema.DecodeRow(body)
		if err != nil {
			return fmt.Errorf("row %d of import %s does not fit the schema", now.record.Rows+1,
				now.record.File)
		}
		re.rows++
		return now.add(row)
	case kind == frameAnswer && now != nil && now.record.Feedback && len(body) == answerBytes:
		re.answers = append(re.answers, body)
		return nil
	}
	return fmt.Errorf("the backup has a part %q in the wrong place", kind)
}

// begin starts an import.
func (re *restorer) begin(body []byte) error {
	f := &importWriter{store: re.s, schema: re.schema}
	if err := json.Unmarshal(body, &f.record); err != nil {
		return fmt.Errorf("import %d of the backup: %w", len(re.imports)+1, err)
	}
	f.record.ID, f.want, f.record.Rows = re.s.newID(), f.record.Rows, 0
	f.record.Order = uint64(len(re.imports) + 1)
	re.s.mu.Lock()
	defer re.s.mu.Unlock()
	box, err := re.s.keys.add(f.record.ID)
	f.box = box
	if err == nil {
		re.imports = append(re.imports, f)
	}
	return err
}

// checkEnd checks that the backup is complete and that nothing follows its end.
func (re *restorer) checkEnd(body []byte) error {
	if n, k := binary.Uvarint(body); k != len(body) || n != re.rows || n > math.MaxInt64 {
		return fmt.Errorf("the backup should have %d rows and has %d", n, re.rows)
	}
	if re.schema == nil {
		return errors.New("the backup has no schema")
	}
	feedback := 0
	for _, f := range re.imports {
		if f.record.Rows != f.want {
			return fmt.Errorf("import %s has %d rows in the backup, want %d", f.record.File, f.record.Rows,
				f.want)
		}
		if f.record.Feedback {
			feedback += f.want
		}
	}
	if feedback != len(re.answers) {
		return fmt.Errorf("the backup has %d rows of feedback for %d predictions", feedback,
			len(re.answers))
	}
	if _, err := re.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there is data after the end of the backup"), err)
	}
	return nil
}

// commit makes all imports visible at once.
func (re *restorer) commit() error {
	s := re.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.stored) > 0 {
		return errors.New("rows were added in the meantime; restore into an empty store")
	}
	err := s.update(func(tx *bbolt.Tx) error {
		for _, f := range re.imports {
			f.record.count()
			if err := errors.Join(f.flush(tx), f.record.put(tx, f.box)); err != nil {
				return err
			}
		}
		for i, key := range re.answers {
			if err := tx.Bucket(bucketAnswers).Put(key, rowKey(i+1)); err != nil {
				return err
			}
		}
		return errors.Join(s.putSchema(tx, re.schema.Encode()), s.putIndex(tx))
	})
	if err != nil {
		return err
	}
	for _, f := range re.imports {
		s.stored[f.record.ID] = &storedImport{record: f.record, box: f.box}
	}
	s.schema.Store(re.schema)
	s.noteChange()
	return nil
}

// onlyIf returns err if yes, else nil.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
