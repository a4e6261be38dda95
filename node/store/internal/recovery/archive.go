package recovery

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Before encryption, a backup of several tables consists of tablesMagic followed by these frames
// (typed records):
//
//   - One frameTable per table, with the table's name.
//   - Named sections that apply to the whole node. A restore rejects a backup that has an unknown
//     section.
//   - One frameEnd.
//   - For each table, its unencrypted single-table backup, split into framePiece frames. An empty
//     framePiece ends the table.
//
// A backup of a single table uses the format of Store.Backup instead.
const (
	tablesMagic  = "choir tables 1\n"
	frameTable   = 'T'
	frameSection = 'N' // the section's name and data
	framePiece   = 'P'

	// This section holds the name of the table whose schema was set most recently.
	sectionLatest = "latest"
)

// WriteArchive writes the backups of several tables to one file, encrypted in the age format.
// `latest` is the name of the table whose schema was set most recently.
func WriteArchive(
	ctx context.Context, w io.Writer, lock seal.Lock, backups []*Backup, latest string,
) error {
	sealed, err := seal.SealStream(w, lock)
	if err != nil {
		return err
	}
	out := newFrameWriter(sealed)
	out.text(tablesMagic)
	for _, b := range backups {
		out.write(frameTable, []byte(b.name()))
	}
	var section canon.Writer
	section.String(sectionLatest)
	section.String(latest)
	out.write(frameSection, section.Buf)
	out.write(frameEnd)
	for _, b := range backups {
		out.write(framePiece, []byte(backupMagic))
		if err := b.writeTable(ctx, pieceWriter{out}, func(int64) {}); err != nil {
			return fmt.Errorf("table %s: %w", table.ShortName(b.name()), err)
		}
		out.write(framePiece)
	}
	for _, b := range backups { // fail if a customer was erased during the backup
		if err := b.sn.Err(); err != nil {
			return fmt.Errorf("table %s: %w; start the backup again", table.ShortName(b.name()),
				err)
		}
	}
	if out.err != nil {
		return out.err
	}
	if err := out.w.Flush(); err != nil {
		return err
	}
	return sealed.Close()
}

func (b *Backup) name() string { return b.sn.State().Schema.Name }

// pieceWriter writes a table's backup as framePiece frames.
type pieceWriter struct{ out *frameWriter }

func (p pieceWriter) Write(b []byte) (int, error) {
	if len(b) > 0 {
		p.out.write(framePiece, b)
	}
	return len(b), p.out.err
}

// Archive is an open backup. The names of its tables have been read, but their contents have not.
type Archive struct {
	in     *bufio.Reader
	Names  []string  // names of the tables in the backup
	Latest string    // the table whose schema was set most recently
	single io.Reader // the plaintext, if this is a single-table backup
}

// Unlock is like seal.DeriveUnlock, with the errors of OpenArchive.
func Unlock(r io.Reader, unlock seal.Unlock) (seal.Unlock, io.Reader, error) {
	unlock, r, err := seal.DeriveUnlock(r, unlock)
	return unlock, r, backupError(err)
}

// OpenArchive opens an encrypted backup of one or more tables, and reads the table names.
func OpenArchive(r io.Reader, unlock seal.Unlock) (*Archive, error) {
	plain, err := seal.OpenStream(r, unlock)
	if err != nil {
		return nil, backupError(err)
	}
	b := &Archive{in: bufio.NewReader(plain)}
	magic := make([]byte, len(tablesMagic))
	_, err = io.ReadFull(b.in, magic)
	switch string(magic) {
	case tablesMagic:
		return b, b.readHead()
	case backupMagic, magicWithoutOrigins, oldBackupMagic:
		return b, b.readSchema(string(magic))
	}
	return nil, noBackupError(err)
}

// readSchema reads the table name from the schema of a single-table backup.
func (b *Archive) readSchema(magic string) error {
	var body []byte
	kind, err := readFrame(b.in, &body)
	if err != nil || kind != frameSchema {
		return malformed(err)
	}
	schema, err := schemas.ParseSchema(body)
	if err != nil {
		return err
	}
	var head bytes.Buffer
	again := newFrameWriter(&head)
	again.write(frameSchema, body)
	b.Names, b.single = []string{schema.Name}, io.MultiReader(strings.NewReader(magic), &head, b.in)
	return again.w.Flush()
}

// malformed returns the error to report for a bad frame in a backup. err is the error from reading
// the frame, or nil if the frame was readable but unexpected.
func malformed(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrDamagedBackup
	}
	return backupError(err)
}

// readHead reads the table names and the sections at the start of a multi-table backup.
func (b *Archive) readHead() error {
	var body []byte
	for {
		switch kind, err := readFrame(b.in, &body); {
		case err != nil:
			return malformed(err)
		case kind == frameTable && len(body) > 0 && !slices.Contains(b.Names, string(body)):
			b.Names = append(b.Names, string(body))
		case kind == frameSection:
			r := canon.NewReader(body)
			if name := r.String(); name != sectionLatest {
				return fmt.Errorf("the backup has the unknown section %q; restore it with the newer "+
					"version of choir that created it",
					table.ShortName(name))
			}
			b.Latest = r.String()
		case kind == frameEnd && len(b.Names) > 0:
			return nil
		default:
			return malformed(nil)
		}
	}
}

// Each calls `read` with the decrypted backup of every table that is named in `wanted`. It reads
// the archive to the end, and discards the other tables.
func (b *Archive) Each(wanted []string, read func(name string, plain io.Reader) error) error {
	if b.single != nil {
		return read(b.Names[0], b.single)
	}
	for i, name := range b.Names {
		var err error
		pieces := &pieceReader{in: b.in, last: i == len(b.Names)-1}
		if slices.Contains(wanted, name) {
			err = read(name, pieces)
		} else {
			_, err = io.Copy(io.Discard, pieces)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table.ShortName(name), cmp.Or(pieces.err, err))
		}
	}
	return nil
}

// pieceReader reads a table's backup from framePiece frames.
type pieceReader struct {
	in *bufio.Reader
	// last is true if this is the last table in the archive. done is true once the empty frame that
	// ends the table has been read.
	last, done bool
	piece, buf []byte
	err        error
}

func (p *pieceReader) Read(b []byte) (int, error) {
	if len(p.piece) == 0 && !p.done && p.err == nil {
		p.err = p.next()
	}
	if p.err != nil || p.done {
		return 0, cmp.Or(p.err, io.EOF)
	}
	n := copy(b, p.piece)
	p.piece = p.piece[n:]
	return n, nil
}

func (p *pieceReader) next() error {
	if kind, err := readFrame(p.in, &p.buf); err != nil || kind != framePiece {
		return malformed(err)
	}
	if p.piece, p.done = p.buf, len(p.buf) == 0; p.done && p.last {
		if _, err := p.in.ReadByte(); err != io.EOF {
			return malformed(err)
		}
	}
	return nil
}
