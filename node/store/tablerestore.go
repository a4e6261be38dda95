package store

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
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// Restore restores all tables of a backup, or only the named one, and returns their imports. Here
// these tables must have no rows; other tables stay as they are. It restores everything or nothing,
// even if the process dies. See Store.Restore.
func (t *Tables) Restore(
	ctx context.Context, name string, r io.Reader, unlock seal.Unlock,
) ([]Import, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	empty := !slices.ContainsFunc(t.tables(), (*slot).hasRows)
	b, err := openTableBackup(newInput(ctx, r, &Source{}, 0), unlock)
	if err == nil {
		err = t.restore(b, name)
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", t.dir, err)
	}
	imports := []Import{}
	for _, name := range b.wanted {
		imports = append(imports, t.named(name).store.List()...)
	}
	if len(b.wanted) == 1 {
		b.latest = b.wanted[0]
	}
	if empty && len(t.tables()) > 1 {
		_ = t.setLatest(b.latest) // without it, commands only need the name of a table
	}
	return imports, nil
}

// tableBackup is a backup whose tables have not been read yet.
type tableBackup struct {
	in            *bufio.Reader
	names, wanted []string
	latest        string
	single        io.Reader // the plaintext, if it is the backup of a Store
}

func openTableBackup(r io.Reader, unlock seal.Unlock) (*tableBackup, error) {
	plain, err := seal.OpenStream(r, unlock)
	if err != nil {
		return nil, backupError(err)
	}
	b := &tableBackup{in: bufio.NewReader(plain)}
	magic := make([]byte, len(tablesMagic))
	_, err = io.ReadFull(b.in, magic)
	switch string(magic) {
	case tablesMagic:
		return b, b.readHead()
	case backupMagic, oldBackupMagic:
		return b, b.readSchema(string(magic))
	}
	return nil, errors.Join(ErrNoBackup, onlyIf(errors.Is(err, seal.ErrSealed), backupError(err)))
}

// readSchema finds the name of the only table.
func (b *tableBackup) readSchema(magic string) error {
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
	b.names, b.single = []string{schema.Name}, io.MultiReader(strings.NewReader(magic), &head, b.in)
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
func (b *tableBackup) readHead() error {
	var body []byte
	for {
		switch kind, err := readFrame(b.in, &body); {
		case err != nil:
			return malformed(err)
		case kind == frameTable && len(body) > 0 && !slices.Contains(b.names, string(body)):
			b.names = append(b.names, string(body))
		case kind == frameSection:
			r := canon.NewReader(body)
			if name := r.String(); name != sectionLatest {
				return fmt.Errorf("the backup has a section %q; use the newer choir that made it",
					short(name))
			}
			b.latest = r.String()
		case kind == frameEnd && len(b.names) > 0:
			return nil
		default:
			return malformed(nil)
		}
	}
}

// each calls read with the plaintext of each wanted table. It reads the whole backup.
func (b *tableBackup) each(read func(name string, plain io.Reader) error) error {
	if b.single != nil {
		return read(b.names[0], b.single)
	}
	for i, name := range b.names {
		var err error
		pieces := &pieceReader{in: b.in, last: i == len(b.names)-1}
		if slices.Contains(b.wanted, name) {
			err = read(name, pieces)
		} else {
			_, err = io.Copy(io.Discard, pieces)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", short(name), cmp.Or(pieces.err, err))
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

// restore restores the wanted tables. The caller holds mu.
func (t *Tables) restore(b *tableBackup, only string) error {
	b.wanted = b.names
	if only != "" {
		b.wanted = []string{only}
		if !slices.Contains(b.names, only) {
			return usererr.WithKind(fmt.Errorf("the backup has no table %q; it has: %s", short(only),
				strings.Join(b.names, ", ")), ErrNoTable)
		}
	}
	var empty []*slot // tables here with the wanted names
	for _, name := range b.wanted {
		switch s := cmp.Or(t.named(name), t.nameless()); {
		case s == nil:
		case s.store == nil:
			return fmt.Errorf("repair or drop the damaged table %s first: %w", s.name(), s.err)
		case s.hasRows():
			return fmt.Errorf("table %s: %w", short(name), ErrHoldsRows)
		default:
			empty = append(empty, s)
		}
	}
	if s := cmp.Or(t.named(b.wanted[0]), t.unused()); s != nil && len(b.wanted) == 1 {
		return restoreOne(b, s.store)
	}
	return t.restoreAnew(b, empty)
}

// restoreOne restores one table into a store that is in use.
func restoreOne(b *tableBackup, s *Store) error {
	c, err := s.beginRestore()
	if err != nil {
		return err
	}
	defer c.abort()
	if err := b.each(c.readNamed); err != nil {
		return err
	}
	if err := s.forgetting.inherit(c.ledger); err != nil {
		return err
	}
	return c.commitRestore(s)
}

// readNamed is readBackup for a table whose name is known.
func (c *change) readNamed(name string, plain io.Reader) error {
	if err := c.readBackup(plain); err != nil {
		return err
	}
	return onlyIf(c.schema.Name != name, ErrDamagedBackup)
}

// restoreAnew restores tables into new stores, which then take the place of empty ones all at once.
func (t *Tables) restoreAnew(b *tableBackup, empty []*slot) (err error) {
	fresh, err := t.beginTables()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fresh.abort()) }()
	var ledger []byte // the last table has the latest
	err = b.each(func(name string, plain io.Reader) error {
		s, err := fresh.add(name)
		if err != nil {
			return err
		}
		c, err := s.beginRestore()
		if err != nil {
			return err
		}
		defer c.abort()
		if err := c.readNamed(name, plain); err != nil {
			return err
		}
		ledger = c.ledger
		var emptied *Store
		if old := t.named(name); old != nil {
			emptied = old.store
		}
		return c.commitRestore(emptied)
	})
	if err != nil {
		return err
	}
	for _, s := range empty { // no row may arrive there from now on
		c, err := s.store.beginRestore()
		if err == nil {
			defer c.abort()
			err = c.lockEmpty()
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", short(s.name()), err)
		}
	}
	if err := t.forgetting.inherit(ledger); err != nil {
		return err
	}
	return fresh.commit(empty...)
}
