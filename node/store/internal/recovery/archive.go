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

// The plaintext of a backup of several tables is tablesMagic and then frames: the name of each
// table; named sections about the whole node; frameEnd; and for each table the plaintext of its own
// backup, in pieces of which the last is empty. A restore refuses a section that it does not know.
// A backup of one table is that of its Store.
const (
	tablesMagic  = "choir tables 1\n"
	frameTable   = 'T'
	frameSection = 'N' // name and bytes
	framePiece   = 'P'

	sectionLatest = "latest" // see WriteArchive
)

// WriteArchive writes the backups of several tables as one age file. latest is the name of the
// table whose schema was set last.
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
	for _, b := range backups { // no table may keep a customer whom a later one has lost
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

// pieceWriter writes the pieces of a table.
type pieceWriter struct{ out *frameWriter }

func (p pieceWriter) Write(b []byte) (int, error) {
	if len(b) > 0 {
		p.out.write(framePiece, b)
	}
	return len(b), p.out.err
}

// Archive is a backup whose tables have not been read yet.
type Archive struct {
	in     *bufio.Reader
	Names  []string  // of its tables
	Latest string    // see WriteArchive
	single io.Reader // the plaintext, if it is the backup of a Store
}

// OpenArchive decrypts a backup of one or several tables, and reads their names.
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
	case backupMagic, oldBackupMagic:
		return b, b.readSchema(string(magic))
	}
	return nil, noBackupError(err)
}

// readSchema finds the name of the only table.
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

// malformed returns the error about a frame that could not be read, or is not the expected one.
func malformed(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrDamagedBackup
	}
	return backupError(err)
}

// readHead reads the names of the tables, and the sections.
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
				return fmt.Errorf("the backup has a section %q; use the newer choir that made it",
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

// Each calls read with the plaintext of each wanted table. It reads the whole backup.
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

// pieceReader reads the pieces of a table.
type pieceReader struct {
	in         *bufio.Reader
	last, done bool // of the backup's tables; it has read the empty piece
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
