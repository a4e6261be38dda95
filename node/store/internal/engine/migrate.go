package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// oldLayout is the previous version of the file format. In layout 2, each import had its own key,
// which encrypted the import's record and each of its rows. The buckets were:
//
//	meta     "layout"; "schema" and "index", encrypted with the data key
//	imports  id → record
//	rows     id → bucket of row number → row
//	answers  digest of a prediction id → number of its row
//	erased   ids whose keys must be destroyed
//
// Open migrates such a store in place, so it needs no disk space for a second copy:
//
//  1. Add a wrapping key and a new version to the key file; older versions of choir reject it.
//  2. Add the buckets of layout 3 in one bbolt transaction.
//  3. Move the rows into blocks in a series of transactions, reusing the freed pages.
//  4. Remove the old buckets and destroy the old keys in a final transaction.
//
// After every bbolt transaction each row is in exactly one layout, so the next Open can resume an
// interrupted migration.
const oldLayout = "2"

var (
	oldImports = []byte("imports")
	oldRows    = []byte("rows")
	oldAnswers = []byte("answers")
	oldErased  = []byte("erased")
	oldIndex   = []byte("index")

	oldBuckets = [][]byte{oldImports, oldRows, oldAnswers, oldErased}
)

// oldImport is an import stored in the previous file format (layout 2).
type oldImport struct {
	ImportRecord
	box *seal.Box
}

// migration converts a DB from the previous file format (layout 2) to the current one.
type migration struct{ *DB }

func oldRecordPlace(id string) []byte { return []byte("import|" + id) }

func oldRowPlace(id string, n int) []byte {
	return binary.BigEndian.AppendUint64([]byte("row|"+id+"|"), uint64(n))
}

// checkOld validates a store in the previous file format (layout 2) before the migration writes
// anything. It rejects any store that older versions of choir would also reject. The `missing`
// argument is nil if the key file exists, and is the error from openKeyFile if it does not.
func (db migration) checkOld(btx *bbolt.Tx, missing error) error {
	if err := checkBuckets(btx, oldBuckets); err != nil {
		return err
	}
	if first, _ := btx.Bucket(oldImports).Cursor().First(); first != nil && missing != nil {
		return missing
	}
	st := &State{}
	if err := db.loadSchema(btx, st); err != nil {
		return err
	}
	imports, err := db.oldImportsIn(btx)
	if err == nil && st.Schema == nil && len(imports) > 0 {
		return damagef("the schema is missing")
	}
	for _, h := range imports {
		err = cmp.Or(err, h.checkRows(btx))
	}
	return err
}

// oldImportsIn returns the imports that are stored in the previous file format (layout 2), oldest
// first.
func (db migration) oldImportsIn(btx *bbolt.Tx) (imports []*oldImport, err error) {
	var index []byte
	if sealed := btx.Bucket(bucketMeta).Get(oldIndex); sealed != nil {
		if index, err = db.box.Open(metaPlace(oldIndex), sealed); err != nil {
			return nil, damagef("cannot decrypt the list of imports: %v", err)
		}
	}
	var ids canon.Writer
	err = btx.Bucket(oldImports).ForEach(func(id, sealed []byte) error {
		h, err := db.openOld(string(id), sealed)
		ids.Bytes(id)
		imports = append(imports, h)
		return err
	})
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(index, ids.Buf) {
		return nil, damagef("an import is missing, or there is an unexpected import")
	}
	slices.SortFunc(imports, func(a, b *oldImport) int { return cmp.Compare(a.Order, b.Order) })
	return imports, nil
}

func (db migration) openOld(id string, sealed []byte) (*oldImport, error) {
	box, err := db.keys.open(id)
	if box == nil {
		return nil, cmp.Or(err, fmt.Errorf("the file is an outdated copy: it still contains "+
			"import %s, whose key was destroyed; %s", id, olderCopyHint))
	}
	plain, err := box.Open(oldRecordPlace(id), sealed)
	if err != nil {
		return nil, damagef("import %s: %v", id, err)
	}
	h := &oldImport{box: box}
	if err := json.Unmarshal(plain, &h.ImportRecord); err != nil {
		return nil, damagef("the record of import %s is malformed", id)
	}
	return h, nil
}

// checkRows checks that the import's rows are numbered consecutively from 1 to h.Rows.
func (h *oldImport) checkRows(btx *bbolt.Tx) error {
	b := btx.Bucket(oldRows).Bucket([]byte(h.ID))
	if b == nil {
		return damagef("the rows of import %s are missing", h.ID)
	}
	n := 0
	err := b.ForEach(func(k, _ []byte) error {
		if n++; placeOf(k) != uint64(n) {
			return damagef("row %d of import %s is missing", n, h.ID)
		}
		return nil
	})
	if err == nil && n != h.Rows {
		return damagef("import %s has %d rows; expected %d", h.ID, n, h.Rows)
	}
	return err
}

func migrationError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("migration to the current file format failed, and will resume at the next "+
		"start: %w",
		err)
}

// migrationReports is the interval between progress messages during a migration.
const migrationReports = 5 * time.Second

// run performs a pending migration, if there is one. It moves the rows from the previous file
// format into blocks, and then removes the old buckets and encryption keys. The comment on
// oldLayout lists these as steps 3 and 4.
func (db migration) run() error {
	var imports []*oldImport
	pending := false
	err := db.view(func(btx *bbolt.Tx) (err error) {
		if pending = btx.Bucket(oldImports) != nil; !pending {
			return nil
		}
		if err = checkBuckets(btx, oldBuckets); err == nil {
			imports, err = db.oldImportsIn(btx)
		}
		return err
	})
	if err != nil || !pending {
		return err
	}
	all, reported := 0, db.now()
	for _, h := range imports {
		all += h.Rows
	}
	db.log.Info("migrating the store to the current format; older versions of choir will not be "+
		"able to open it", "file", db.path,
		"rows", all)
	done := 0
	for _, h := range imports {
		m := &importMigration{oldImport: h, db: db.DB}
		for m.done = db.movedRows(h); m.done < h.Rows || db.state.Load().Import(h.ID) == nil; {
			if err := m.step(); err != nil {
				return migrationError(err)
			}
			if db.now().Sub(reported) >= migrationReports {
				db.log.Info("migrating the store", "done", done+m.done, "rows", all)
				reported = db.now()
			}
		}
		done += h.Rows
	}
	if err := db.dropOld(); err != nil {
		return migrationError(err)
	}
	db.log.Info("store migrated", "rows", all)
	return nil
}

// movedRows returns the number of an import's rows that have already been migrated to the current
// file format.
func (db migration) movedRows(h *oldImport) int {
	if r := db.state.Load().Import(h.ID); r != nil {
		return r.Rows
	}
	return 0
}

// importMigration migrates the rows of one import from the previous file format into blocks.
type importMigration struct {
	*oldImport
	db   *DB
	done int // number of rows moved so far

	// keys caches the keys that link feedback rows to their predictions. It covers consecutive
	// rows, starting at row keysStart+1.
	keys      []FeedbackKey
	keysStart int // number of rows before the first row whose feedback key is cached
}

// moveBytes is the approximate size of the rows that a migration converts in one bbolt transaction.
// It bounds the free disk space that the migration needs.
const moveBytes = 1 << 20

// step migrates the next batch of rows in one bbolt transaction. The rows keep their order, split
// and import id. Each row's arrival time is set to the time of its import. For feedback rows, this
// is the time of the newest feedback.
func (m *importMigration) step() error {
	tx, err := m.db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.usesReserve = true
	if tx.base.state.Import(m.ID) == nil {
		tx.AddImport(m.ImportRecord)
	}
	to := tx.AppendTo(m.ID)
	to.Now = m.Time.Unix()
	last := min(m.Rows, m.done+max(1, moveBytes/(8*tx.shape.Width()+64)))
	sealed, err := m.read(last)
	if err != nil {
		return err
	}
	for i, b := range sealed {
		if err := m.add(to, m.done+i+1, b); err != nil {
			return err
		}
	}
	tx.withCommit = func(btx *bbolt.Tx) (err error) {
		rows := btx.Bucket(oldRows).Bucket([]byte(m.ID))
		for n := last; n > m.done && err == nil; n-- {
			err = rows.Delete(numberKey(uint64(n)))
		}
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	m.done = last
	m.db.releasePages()
	return nil
}

// read returns the next encrypted rows to migrate, which are rows m.done+1 to `last`, inclusive.
// For feedback rows, it also fills m.keys with the keys that link the rows to their predictions.
func (m *importMigration) read(last int) (sealed [][]byte, err error) {
	err = m.db.view(func(btx *bbolt.Tx) error {
		rows := btx.Bucket(oldRows).Bucket([]byte(m.ID))
		if rows == nil {
			return damagef("the rows of import %s are missing", m.ID)
		}
		cursor := rows.Cursor()
		k, v := cursor.Seek(numberKey(uint64(m.done + 1)))
		for n := m.done + 1; n <= last; n++ {
			if placeOf(k) != uint64(n) {
				return damagef("row %d of import %s is missing", n, m.ID)
			}
			sealed = append(sealed, bytes.Clone(v))
			k, v = cursor.Next()
		}
		if !m.Feedback || last <= m.keysStart+len(m.keys) {
			return nil
		}
		m.keysStart, m.keys = m.done, make([]FeedbackKey, min(m.Rows-m.done, hintsPerPass))
		return btx.Bucket(oldAnswers).ForEach(func(k, v []byte) error {
			if i := placeOf(v) - uint64(m.done) - 1; i < uint64(len(m.keys)) {
				copy(m.keys[i][:], k)
			}
			return nil
		})
	})
	return sealed, err
}

// add decrypts row n of the import that is being migrated, and appends it in the current file
// format. A damaged row is stored as a damaged block, so that the damage is still reported to the
// node owner.
func (m *importMigration) add(to *Appender, n int, sealed []byte) error {
	meta := Meta{Part: m.PartOf(n)}
	plain, err := m.box.OpenInPlace(oldRowPlace(m.ID, n), sealed)
	if err != nil {
		return to.addDamaged(meta)
	}
	row, err := to.tx.schema.DecodeRow(plain)
	if err != nil {
		return to.addDamaged(meta)
	}
	if m.Feedback {
		if meta.feedbackKey = m.keys[n-1-m.keysStart]; meta.feedbackKey == (FeedbackKey{}) {
			// The old file no longer records which prediction this feedback row belongs to. Give
			// the row a random key, which matches no prediction.
			meta.feedbackKey = FeedbackKey(m.db.box.NewKey())
		}
	}
	_, err = to.AddUnchecked(row, meta)
	return err
}

// dropOld finishes a migration. It removes the remaining buckets of the previous file format, and
// destroys their encryption keys.
func (db migration) dropOld() error {
	tx, err := db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.Destroy()
	tx.withCommit = func(btx *bbolt.Tx) error {
		err := btx.Bucket(bucketMeta).Delete(oldIndex)
		for _, name := range oldBuckets {
			err = errors.Join(err, btx.DeleteBucket(name))
		}
		return err
	}
	// ErrKeyRemains means that the commit succeeded but the old keys still exist. It is ignored
	// here, because DB.prepare tries again to destroy the keys.
	if err := tx.Commit(); !errors.Is(err, ErrKeyRemains) {
		return err
	}
	return nil
}
