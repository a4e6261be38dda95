package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"

	"go.etcd.io/bbolt"
)

// A database file with damaged pages or a damaged directory is never repaired in place. Salvage
// copies its readable contents to a new file, and marks the unreadable blocks of rows as damaged.
// The caller then repairs the new file, and atomically replaces the old file with it.

// rebuiltSuffix is the suffix of the temporary file into which Salvage copies the readable contents
// of a damaged file. If a crash leaves the temporary file behind, Open removes it.
const rebuiltSuffix = ".rebuilt"

var errNewer = errors.New(newerVersionHint)

// ErrUnsalvageable matches the error that Salvage returns if too little of a table is readable.
var ErrUnsalvageable = errors.New("the table cannot be salvaged")

// Salvaged is a new database file that holds the readable contents of a damaged file. The caller
// repairs the new database (the DB field) and calls Finish. It then replaces the damaged file by
// renaming DB.Path to FileName. The caller must always call Discard.
type Salvaged struct {
	DB *DB

	// Table is the name of the recovered schema. It is set only if the damaged table was not open.
	Table string
	// Incomplete is true if some entries of the table's index were lost. The Lost field may then
	// understate the number of lost rows.
	Incomplete bool
	// JournalDamaged is true if the journal was damaged, so that the most recent transactions were
	// lost.
	JournalDamaged bool
	// Recreated lists the ids of the imports whose record was lost and has been rebuilt from their
	// blocks.
	Recreated []string
	// Lost counts, for each import, the rows whose blocks are missing altogether. It excludes the
	// rows in blocks that exist but cannot be read. Those blocks stay in the new database, marked
	// as damaged.
	Lost []LostRows

	path string // path of the damaged file
	// If the damaged table is open, `live` is its database; otherwise it is nil. The state of an
	// open table is taken from memory instead of from the damaged file.
	live  *DB
	keys  *keyFile
	file  *damagedFile
	state *State
	// root is the encrypted root record, which is needed to decrypt the journal. It is nil if there
	// is no journal to replay.
	root   []byte
	isOpen bool // true while DB is open
}

// LostRows is the number of rows that were lost from one import.
type LostRows struct {
	Import *ImportRecord
	Rows   int
}

// Salvage copies the readable contents of the closed table in dir to a new file.
func Salvage(ctx context.Context, dir string, cfg Config) (*Salvaged, error) {
	return salvage(ctx, dir, cfg, nil)
}

// Salvage is like the package-level Salvage, but for a table that is open. The caller must hold the
// edit lock until it calls Discard.
func (db *DB) Salvage(ctx context.Context, dir string, cfg Config) (*Salvaged, error) {
	cfg.BeforeWrite = db.beforeWrite
	return salvage(ctx, dir, cfg, db)
}

func salvage(ctx context.Context, dir string, cfg Config, live *DB) (*Salvaged, error) {
	s := &Salvaged{path: filepath.Join(dir, FileName), live: live}
	s.DB = newDB(s.path+rebuiltSuffix, cfg)
	if err := s.build(ctx); err != nil {
		return nil, errors.Join(err, s.Discard())
	}
	return s, nil
}

// Finish syncs and closes the new file. It also rewrites the key file if the key file is damaged.
func (s *Salvaged) Finish() error {
	s.isOpen = false
	if err := errors.Join(s.DB.bolt.Load().Sync(), s.DB.Close()); err != nil {
		return err
	}
	if s.keys.check() != nil {
		if err := s.keys.write(s.keys.keys); err != nil {
			return err
		}
	}
	return s.DB.beforeWrite()
}

// Discard closes and removes the new file. If the caller has already renamed the file to replace
// the damaged one, nothing is removed.
func (s *Salvaged) Discard() (err error) {
	if s.isOpen {
		s.isOpen, err = false, s.DB.Close()
	}
	return errors.Join(err, RemoveIfExists(s.DB.path))
}

// build creates the new file, copies the readable contents into it and leaves it open.
func (s *Salvaged) build(ctx context.Context) (err error) {
	next := s.DB
	if err := s.openKeys(); err != nil {
		return err
	}
	if s.file, err = openDamagedFile(s.path, next.box, s.keys); err != nil {
		return err
	}
	defer s.file.f.Close()
	if err := s.findState(); errors.Is(err, errNewer) {
		return fmt.Errorf("%s: %w", s.path, err)
	} else if err != nil {
		return usererr.WithKind(err, ErrUnsalvageable)
	}
	if err := RemoveIfExists(next.path); err != nil {
		return err
	}
	bolt, err := bbolt.Open(next.path, 0o600, &bbolt.Options{Timeout: time.Second, NoSync: true})
	if err != nil {
		return err
	}
	next.bolt.Store(bolt)
	next.keys, s.isOpen = s.keys, true
	if err := s.copyTo(ctx, next); err != nil {
		return err
	}
	if err := next.view(func(btx *bbolt.Tx) error { return next.loadState(btx, nil) }); err != nil {
		return err
	}
	return s.replay()
}

func (s *Salvaged) openKeys() (err error) {
	if s.live != nil {
		s.keys = s.live.keys
		return nil
	}
	s.keys, err = openKeyFile(filepath.Join(filepath.Dir(s.path), KeysFileName), s.DB.box)
	switch {
	case errors.Is(err, ErrDamaged) && s.keys.openFlipped():
		return nil
	case errors.Is(err, ErrDamaged), errors.Is(err, os.ErrNotExist):
		return usererr.WithKind(fmt.Errorf("the key file %s is damaged or missing, and the rows "+
			"cannot be decrypted without a copy of it", s.keys.path), ErrUnsalvageable)
	}
	return err
}

var errEarlierSchema = errors.New("only an outdated version of the schema could be recovered")

// findState scans the damaged file for its directory entries and the locations of its blobs.
func (s *Salvaged) findState() error {
	found, st, whole := s.file.salvage()
	if s.live != nil {
		now := s.live.state.Load()
		s.state = &State{root: now.root, Schema: now.Schema, Shape: now.Shape, Imports: now.Imports,
			Blocks: now.Blocks, values: now.values}
		return nil
	}
	switch {
	case found.old:
		return errors.New("the file was written by an older version of choir, and was damaged before " +
			"it was migrated to the current format")
	case isLayout(found.layout) && found.layout != layout && found.layout != journalLayout &&
		!isFlippedLayout(found.layout):
		return errNewer
	case st == nil || st.Schema == nil && (!whole || len(st.Imports) > 0):
		return errors.New("the schema or the root record could not be recovered")
	case s.keys.keys[st.key.String()] == nil:
		return errors.New("the table's encryption key no longer exists")
	case !st.fitsItsSchema():
		return errEarlierSchema
	}
	if st.Schema != nil {
		s.Table = st.Schema.Name
	}
	s.state, s.Incomplete = st, !whole
	_, missing := os.Lstat(s.path + journalSuffix)
	if missing == nil || found.layout == journalLayout && whole {
		s.root = found.sealed
	}
	s.recount()
	return nil
}

// fitsItsSchema reports whether the recovered schema has every column that is stored in the table's
// blocks. A missing column means that the schema is outdated. Blocks with an unknown row layout are
// ignored.
func (st *State) fitsItsSchema() bool {
	return !slices.ContainsFunc(st.Blocks, func(b *Block) bool {
		older := st.value(shapeName(b.ShapeID))
		if older == nil {
			return false
		}
		_, err := st.Shape.widen(b.ShapeID, older.inline)
		return err != nil
	})
}

// recount recomputes the row counts of the import records from the recovered blocks, and adds any
// shortfall to s.Lost. If the record of a block's import was lost, recount creates a new record.
func (s *Salvaged) recount() {
	st, had := s.state, map[string]int{}
	for _, r := range st.Imports {
		had[r.ID] = r.Rows + r.Hidden
		r.clearCounts()
	}
	for _, one := range st.Blocks {
		if st.Import(one.ImportID) == nil {
			r := &ImportRecord{Import: Import{ID: one.ImportID, File: RecoveredFile}, Order: 1,
				Feedback: one.hintSum != 0 && st.Feedback() == nil}
			if n := len(st.Imports); n > 0 {
				r.Order = st.Imports[n-1].Order + 1
			}
			st.Imports = append(st.Imports, r)
			s.Recreated = append(s.Recreated, r.ID)
		}
		st.Import(one.ImportID).addRows(one, 1)
	}
	for _, r := range st.Imports {
		before, known := had[r.ID]
		// The import's split percentages were lost together with its record. Make up percentages
		// that are non-zero for each split that has rows. Exact values are not needed, because
		// private jobs check only which splits are in use.
		if !known {
			r.Shares = Shares{min(r.Train, 1), 0, min(r.Held, 1)}
			r.Shares.Validation, r.ByKey = 100-r.Shares.Train-r.Shares.Held, r.Feedback
		}
		if lost := before - r.Rows - r.Hidden; lost > 0 {
			r.Lost += lost
			s.Lost = append(s.Lost, LostRows{r, lost})
		}
	}
}

// copyTo writes the recovered state and its blobs to an empty database (next).
func (s *Salvaged) copyTo(ctx context.Context, next *DB) error {
	st := s.state
	if err := next.makeBuckets(st.key); err != nil {
		return err
	}
	tx := &Tx{db: next, pending: map[uint64][]byte{}}
	add := func(id uint64, sealed []byte) error {
		tx.pending[id], tx.bytes = sealed, tx.bytes+len(sealed)
		if tx.bytes < FlushBytes {
			return ctx.Err()
		}
		return tx.flush(nil)
	}
	var misplaced []blob
	taken := map[uint64]bool{}
	for e := range st.entries() {
		body := e.content()
		st.lastBlob = max(st.lastBlob, body.id)
		if body.id == 0 {
			continue
		}
		sealed := s.sealed(body)
		if _, err := next.unsealBlob(nil, body, sealed); err != nil {
			misplaced = append(misplaced, body)
			continue
		}
		taken[body.id] = true
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	var orphans []span
	if len(misplaced) > 0 {
		orphans = s.file.orphans(taken)
	}
	for _, body := range misplaced {
		sealed := s.file.findBlob(body, orphans)
		if sealed == nil {
			sealed = append([]byte{}, s.sealed(body)...)
		}
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	return tx.flush(func(btx *bbolt.Tx) error { return s.putDirectory(btx, next) })
}

func (s *Salvaged) sealed(body blob) []byte {
	if s.live != nil {
		if sealed := s.live.unsavedBlob(body.id); sealed != nil {
			return sealed
		}
	}
	return s.file.blob(body)
}

func (s *Salvaged) putDirectory(btx *bbolt.Tx, next *DB) error {
	st := s.state
	wrap, err := s.keys.open(st.key.String())
	if err != nil {
		return err
	}
	for _, v := range st.values {
		st.lastBlob = max(st.lastBlob, v.id)
	}
	for _, one := range st.Blocks {
		st.lastPlace = max(st.lastPlace, one.Place)
	}
	st.sum = st.entriesSum()
	for e := range st.entries() {
		if err := putEntry(btx, wrap, e); err != nil {
			return err
		}
	}
	tx := &Tx{db: next, schema: st.Schema, newSchema: st.Schema != nil}
	return tx.putMeta(btx, wrap, next.sealRoot(st.root))
}

// replay applies the intact part of the journal to the salvaged database. If the journal is
// damaged, the rows that were journalled after the damage are counted as lost.
func (s *Salvaged) replay() error {
	if s.root == nil {
		return nil
	}
	found, err := s.DB.readJournal(s.path+journalSuffix, s.root)
	if err == nil {
		err = s.DB.replay(found.sound)
	}
	if err == nil && found.damaged {
		s.JournalDamaged = true
		s.countLost(s.DB.State(), found.later)
	}
	return err
}

// AdoptSchema checks the schema that was recovered from a damaged file. It returns an error if the
// schema is outdated and does not match the stored rows. Otherwise it saves the schema's row
// layout, in case the saved copy was lost. tx must be a transaction of s.DB.
func (tx *Tx) AdoptSchema(s *Salvaged) error {
	if s.live == nil && (tx.lacksNumberingMark() || tx.outgrowsSchema()) {
		return errEarlierSchema
	}
	if tx.shape == nil || len(tx.Blocks()) == 0 {
		return nil
	}
	return tx.PutValue(shapeName(tx.shape.ID), tx.shape.encoded)
}

// countLost adds to s.Lost the rows that were lost because the journal was damaged. `later` holds
// the readable journal records that follow the damage. For each import, countLost subtracts the row
// count in the recovered state (st) from the latest row count in those records.
func (s *Salvaged) countLost(st *State, later []*delta) {
	var counted []string
	for _, d := range slices.Backward(later) {
		for _, r := range d.imports {
			lost := r.Rows + r.Hidden
			if kept := st.Import(r.ID); kept != nil {
				lost -= kept.Rows + kept.Hidden
			}
			if lost > 0 && !slices.Contains(counted, r.ID) {
				s.Lost = append(s.Lost, LostRows{r, lost})
			}
			counted = append(counted, r.ID)
		}
	}
}

// outgrowsSchema reports whether an intact block has a value that the schema does not allow. This
// happens if the schema was extended with new categories or ranges, but only an earlier version was
// recovered from the damaged file.
func (tx *Tx) outgrowsSchema() bool {
	if tx.schema == nil || !tx.schema.Grow {
		return false
	}
	lenient := grownBy(tx.schema, nil)
	for k := range lenient.Columns {
		// Allow missing values, because a row may have been stored before the column was added.
		lenient.Columns[k].Required = false
	}
	var rows Rows
	for _, b := range tx.Blocks() {
		if tx.Read(b.Place, &rows) != nil {
			continue
		}
		for i := range rows.Len() {
			if schemas.CheckStored(lenient, rows.Row(i)) != nil {
				return true
			}
		}
	}
	return false
}
