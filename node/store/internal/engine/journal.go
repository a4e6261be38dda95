package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// A bbolt transaction writes a whole block again, and a dozen pages of bbolt's own. For rows that
// come one at a time, that wears out flash. So a small transaction writes only what it changed, as
// one page of a journal, and its blobs and entries stay in memory. The next ordinary commit is a
// checkpoint: it saves them, and the journal starts again. After a crash, Open replays the journal.
//
// The journal's key follows from the wrapping key and from the root of the last checkpoint. Pages
// from before that do not open, and a destruction reaches old copies of the journal, too.
const (
	journalSuffix = ".journal"
	// journalLayout stands for layout while the journal may have rows, so that a program that would
	// miss them refuses the store. Close puts layout back.
	journalLayout = layout + "+journal"

	JournalPages = 128
	pageBytes    = 4096
	pageRoom     = pageBytes - seal.Overhead - 8 // for a piece of a delta, after three numbers

	// Limits of a small transaction.
	smallRows  = 64
	smallPages = 8
	// unsavedBytes bounds the blobs that wait in memory for a checkpoint.
	unsavedBytes = 1 << 20
)

// journal is what a store has committed since its last checkpoint. The edit lock guards it.
type journal struct {
	marked bool      // the store's file has journalLayout
	file   *os.File  // nil until the first small transaction; replaced under DB.writes, too
	box    *seal.Box // nil if the next commit must be a checkpoint
	next   int       // page

	entries map[string]entry // by slot; nil for a removed one
	hints   map[FeedbackKey]uint64
	grown   bool // the schema is newer than the file's
}

func (db *DB) journalPath() string { return db.path + journalSuffix }

// journalBox returns the box for the journal that follows a sealed root.
func journalBox(wrap *seal.Box, root []byte) *seal.Box {
	return wrap.Sub(fmt.Sprintf("journal %x", sha256.Sum256(root)))
}

// openJournal makes the journal's file in its full size, so that later writes change nothing but
// their own pages. Without the file, all commits are ordinary ones.
func (db *DB) openJournal() error {
	f, err := osfile.OpenFile(db.journalPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	blank := blankPage()
	for page := 0; page < JournalPages && err == nil; page++ {
		// Linux caches a large write in large pieces, and writes a piece whole when it changes.
		_, err = f.Write(blank)
	}
	if err := errors.Join(err, f.Sync(), osfile.SyncDir(filepath.Dir(db.path))); err != nil {
		return errors.Join(err, f.Close(), os.Remove(db.journalPath()))
	}
	db.journal.file = f
	return nil
}

// blankPage is a page that was never used. So no page of a sound journal is ever wiped, and a write
// that is cut leaves only earlier bytes.
func blankPage() []byte { return bytes.Repeat([]byte("unused \n"), pageBytes/8) }

// hasWipedPage reports whether one of the first two pages of some bytes has only one value, as the
// zeros of a lost extent or the ones of erased flash. Wiping may begin in the middle of the first.
func hasWipedPage(b []byte) bool {
	for page := range slices.Chunk(b[:min(len(b), 2*pageBytes)], pageBytes) {
		if bytes.Count(page, page[:1]) == pageBytes {
			return true
		}
	}
	return false
}

// closeJournal closes the journal's file. The caller holds writes.
func (db *DB) closeJournal() {
	if db.journal.file != nil {
		_ = db.journal.file.Close() // every write was synced
	}
}

// keepsJournal reports whether there is a journal after the transaction's checkpoint. It starts one
// for a small transaction.
func (tx *Tx) keepsJournal() bool {
	j := &tx.db.journal
	if tx.small && j.file == nil && !j.marked {
		_ = tx.db.exclusively(tx.db.openJournal)
	}
	return j.file != nil && !tx.endsJournal
}

// writeJournal makes a small transaction durable in the journal, and reports whether it could.
func (tx *Tx) writeJournal() bool {
	j := &tx.db.journal
	if !tx.small || j.box == nil || tx.destroys || len(tx.garbage) > 0 ||
		len(tx.ownBlobs) > len(tx.pending) || tx.db.unsavedSize()+tx.bytes > unsavedBytes ||
		!tx.usesReserve && tx.db.CheckSpace(tx.bytes) != nil {
		return false
	}
	d, ok := tx.delta()
	if !ok {
		return false
	}
	pages := j.seal(d.encode())
	if n := len(pages) / pageBytes; n > smallPages || j.next+n > JournalPages {
		return false
	}
	err := tx.db.exclusively(func() error {
		if err := errors.Join(tx.db.damage.writable(), tx.db.beforeWrite()); err != nil {
			return err
		}
		if _, err := j.file.WriteAt(pages, int64(j.next)*pageBytes); err != nil {
			return err
		}
		return syncData(j.file)
	})
	if err != nil { // the checkpoint works, or says why not
		j.box = nil
		return false
	}
	j.next += len(pages) / pageBytes
	return true
}

// seal returns the next pages for an encoded delta. Each names the first and the last of them.
func (j *journal) seal(encoded []byte) (pages []byte) {
	page, last := j.next, j.next+(len(encoded)-1)/pageRoom
	for piece := range slices.Chunk(encoded, pageRoom) {
		var w canon.Writer
		w.Uint(uint64(j.next))
		w.Uint(uint64(last))
		w.Bytes(piece)
		w.Fixed(make([]byte, pageBytes-seal.Overhead-len(w.Buf)))
		pages = j.box.AppendSeal(pages, numberKey(uint64(page)), w.Buf)
		page++
	}
	return pages
}

// keepInMemory keeps a transaction that the journal has in memory until the next checkpoint.
func (tx *Tx) keepInMemory(added, removed []entry) {
	j := &tx.db.journal
	if j.entries == nil {
		j.entries, j.hints = map[string]entry{}, map[FeedbackKey]uint64{}
	}
	for _, e := range removed {
		j.entries[e.slot()] = nil
	}
	for _, e := range added {
		j.entries[e.slot()] = e
	}
	maps.Copy(j.hints, tx.hints)
	j.grown = j.grown || tx.newSchema
	tx.db.pins.Lock()
	defer tx.db.pins.Unlock()
	maps.Copy(tx.db.unsaved, tx.pending)
}

// unsavedBlob returns a sealed blob that is only in memory, nil for any other.
func (db *DB) unsavedBlob(id uint64) []byte {
	db.pins.Lock()
	defer db.pins.Unlock()
	return db.unsaved[id]
}

// unsavedSize returns the bytes of the blobs that the next checkpoint writes.
func (db *DB) unsavedSize() (n int) {
	for _, e := range db.journal.entries {
		if e != nil {
			n += len(db.unsavedBlob(e.content().id))
		}
	}
	return n
}

// saveJournal writes what the journal has to the store's file. keep says whether it goes on.
func (db *DB) saveJournal(btx *bbolt.Tx, wrap *seal.Box, keep bool) (err error) {
	j := &db.journal
	for _, slot := range slices.Sorted(maps.Keys(j.entries)) {
		e := j.entries[slot]
		if e == nil {
			err = errors.Join(err, btx.Bucket(bucketDirectory).Delete([]byte(slot)))
			continue
		}
		if sealed := db.unsavedBlob(e.content().id); sealed != nil {
			err = errors.Join(err, putBlob(btx, e.content().id, sealed))
		}
		err = errors.Join(err, putEntry(btx, wrap, e))
	}
	now := layout
	if keep {
		now = journalLayout
	}
	return errors.Join(err, putHints(btx, j.hints),
		btx.Bucket(bucketMeta).Put(metaLayout, []byte(now)))
}

// restartJournal follows a checkpoint, which has saved the state of a version. box is that of the
// next pages, nil if the journal ends.
func (db *DB) restartJournal(version uint64, box *seal.Box) {
	j := &db.journal
	db.pins.Lock()
	db.saved = version
	for _, e := range j.entries {
		if e != nil {
			delete(db.unsaved, e.content().id)
		}
	}
	db.pins.Unlock()
	if box == nil && (j.marked || j.file != nil) {
		_ = db.exclusively(func() error { // Open removes a file that stays
			db.closeJournal()
			j.file = nil
			return os.Remove(db.journalPath())
		})
	}
	j.marked, j.box, j.next, j.entries, j.hints = box != nil, box, 0, nil, nil
	j.grown = false
}

// endJournal makes a checkpoint and removes the journal, if there is one.
func (db *DB) endJournal() error {
	tx, err := db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	return tx.EndJournal()
}

// EndJournal commits with a checkpoint and removes the journal. Without a journal it does nothing.
func (tx *Tx) EndJournal() error {
	if j := &tx.db.journal; !j.marked && j.file == nil {
		return nil
	}
	tx.endsJournal = true
	return tx.Commit()
}

// replayJournal follows the loading of the first state.
func (db *DB) replayJournal() error {
	var root []byte
	err := db.view(func(btx *bbolt.Tx) error {
		meta := btx.Bucket(bucketMeta)
		db.journal.marked = string(meta.Get(metaLayout)) == journalLayout
		root = bytes.Clone(meta.Get(metaRoot))
		return nil
	})
	if err != nil {
		return err
	}
	if !db.journal.marked {
		_ = os.Remove(db.journalPath()) // nothing in it opens any more
		return nil
	}
	found, err := db.readJournal(db.journalPath(), root)
	if err != nil {
		return err
	}
	if found.damaged {
		return damagef("its newest rows are in %s, which is damaged or missing", db.journalPath())
	}
	return db.replay(found.sound)
}

// journalContents is what a journal's file has.
type journalContents struct {
	sound   []*delta
	damaged bool     // later ones are lost
	later   []*delta // those of the lost ones that can be read
}

// readJournal reads the journal that follows a sealed root. It ends at the first page that does not
// open, as after a write that was cut. A later delta or a wiped page shows that it is damaged.
func (db *DB) readJournal(path string, root []byte) (found journalContents, err error) {
	all, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return found, err
	}
	wrap, err := db.keys.open(db.state.Load().key.String())
	if err != nil {
		return found, err
	}
	box, cut := journalBox(wrap, root), false
	var encoded []byte
	var from, pieces uint64 // of the delta that is being read
	var end uint64          // the page after the last sound delta
	for page := range uint64(len(all) / pageBytes) {
		sealed := all[page*pageBytes:][:pageBytes]
		plain, err := box.Open(numberKey(page), sealed)
		if err != nil && !cut && !bytes.HasPrefix(sealed, blankPage()[:16]) {
			plain, _ = openFlipped(box, numberKey(page), sealed)
		}
		if plain == nil {
			found.damaged = found.damaged || !cut && hasWipedPage(all[page*pageBytes:])
			cut = true
			continue
		}
		r := canon.NewReader(plain)
		first, last, piece := r.Uint(), r.Uint(), r.Bytes()
		if first != from || pieces == 0 {
			encoded, from, pieces = nil, first, 0
		}
		encoded, pieces = append(encoded, piece...), pieces+1
		found.damaged = found.damaged || first > end
		if pieces <= last-first {
			continue
		}
		d, err := decodeDelta(encoded)
		switch {
		case err != nil:
			return found, fmt.Errorf("%s: %w", path, err)
		case cut:
			found.later = append(found.later, d)
		default:
			found.sound, end = append(found.sound, d), last+1
		}
	}
	found.damaged = found.damaged || len(all) < JournalPages*pageBytes
	return found, nil
}

// replay commits deltas again, in memory. So a store opens on a full disk, too.
func (db *DB) replay(deltas []*delta) error {
	tx, err := db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.replayed, tx.usesReserve = true, true
	for _, d := range deltas {
		if err := tx.apply(d); err != nil {
			return fmt.Errorf("replay the journal: %w", err)
		}
	}
	return tx.Commit()
}
