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

// The journal is a write-ahead log for small transactions. It reduces the wear on flash storage
// when rows arrive one at a time. Without it, each transaction would rewrite a whole block of rows
// and about a dozen bbolt pages.
//
// A small transaction writes only its changes to the journal, usually as one page. It keeps its
// blobs and directory entries in memory. The next commit to the bbolt file, called a checkpoint,
// saves those blobs and entries and restarts the journal. After a crash, Open replays the journal.
// Concurrent transactions share one record and one sync; see groupcommit.go.
//
// The journal's encryption key is derived from the store's wrapping key and the root record of the
// last checkpoint. Pages written before that checkpoint therefore cannot be decrypted. The wrapping
// key is replaced whenever rows are destroyed, which makes old copies of the journal unreadable.
const (
	journalSuffix = ".journal"
	// journalLayout is the bbolt file's format version while a journal is in use. Versions of choir
	// without journal support reject this format, so they cannot overlook rows that exist only in
	// the journal. DB.Close restores the normal format version.
	journalLayout = layout + "+journal"

	JournalPages = 128
	pageBytes    = 4096
	// pageRoom is the number of data bytes that fit in one journal page. The rest of the page holds
	// the encryption overhead and a header of three numbers.
	pageRoom = pageBytes - seal.Overhead - 8

	// A transaction may use the journal only if it writes at most smallRows rows and fits in
	// smallPages journal pages.
	smallRows  = 64
	smallPages = 8
	// unsavedBytes is the maximum total size of the blobs held in memory until a checkpoint.
	unsavedBytes = 1 << 20
)

// journal holds the changes committed since the last checkpoint. It is guarded by the edit lock.
type journal struct {
	marked bool // true if the bbolt file's format version is journalLayout
	// file is the open journal file. It is nil until the first small transaction. Code that changes
	// this field must hold DB.writes as well as the edit lock.
	file *os.File
	// box is the key that encrypts new journal pages. If it is nil, the next commit cannot use the
	// journal and must write to the bbolt file.
	box  *seal.Box
	next int // index of the first page that no record has, written or queued

	journalChanges
}

// journalChanges is what the next checkpoint must save.
type journalChanges struct {
	// The `entries` map holds the directory entries that have changed since the last checkpoint. It
	// is indexed by each entry's key in the bbolt file. A nil value marks a removed entry.
	entries map[string]entry
	hints   map[FeedbackKey]uint64
	grown   bool // true if the schema is newer than the one in the bbolt file
}

func (db *DB) journalPath() string { return db.path + journalSuffix }

// journalBox derives the journal's encryption key from the wrapping key and from the encrypted root
// record of the last checkpoint.
func journalBox(wrap *seal.Box, root []byte) *seal.Box {
	return wrap.Sub(fmt.Sprintf("journal %x", sha256.Sum256(root)))
}

// openJournal creates the journal file at its full size, so that each later commit modifies only
// the pages that it writes. If the file cannot be created, commits go directly to the bbolt file.
func (db *DB) openJournal() error {
	f, err := osfile.OpenFile(db.journalPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	blank := blankPage()
	for page := 0; page < JournalPages && err == nil; page++ {
		// Write one page at a time. Linux caches a large write in large chunks, and rewrites a
		// whole chunk when any part of it changes.
		_, err = f.Write(blank)
	}
	if err := errors.Join(err, f.Sync(), osfile.SyncDir(filepath.Dir(db.path))); err != nil {
		return errors.Join(err, f.Close(), os.Remove(db.journalPath()))
	}
	db.journal.file = f
	return nil
}

// blankPage returns the filler text for an unused journal page. Zeros are not used as the filler,
// because a page of zeros is taken as a sign of lost data (see hasWipedPage). An intact journal
// therefore never has a page of zeros, even after an interrupted write.
func blankPage() []byte { return bytes.Repeat([]byte("unused \n"), pageBytes/8) }

// hasWipedPage reports whether either of the first two pages of b consists of one repeated byte.
// Such a page indicates lost data: a lost disk region reads as zeros, and erased flash reads as
// 0xff. Two pages are checked because the damage may start in the middle of the first page.
func hasWipedPage(b []byte) bool {
	for page := range slices.Chunk(b[:min(len(b), 2*pageBytes)], pageBytes) {
		if bytes.Count(page, page[:1]) == pageBytes {
			return true
		}
	}
	return false
}

// closeJournal closes the journal file. The caller must hold db.writes.
func (db *DB) closeJournal() {
	if db.journal.file != nil {
		_ = db.journal.file.Close() // every acknowledged write was already synced
	}
}

// keepsJournal is called when the transaction commits to the bbolt file. It reports whether the
// journal should stay available for later commits. If the transaction is small and there is no
// journal file yet, keepsJournal creates one.
func (tx *Tx) keepsJournal() bool {
	j := &tx.db.journal
	if tx.small && j.file == nil && !j.marked {
		_ = tx.db.exclusively(tx.db.openJournal)
	}
	return j.file != nil && !tx.endsJournal
}

// journalRecord returns the transaction's record. It returns false if the transaction must go to
// the bbolt file.
func (tx *Tx) journalRecord() (*delta, bool) {
	if !tx.small || tx.db.journal.box == nil || tx.destroys || len(tx.garbage) > 0 ||
		len(tx.ownBlobs) > len(tx.pending) || tx.db.unsavedSize()+tx.bytes > unsavedBytes ||
		!tx.usesReserve && tx.db.CheckSpace(tx.bytes) != nil {
		return nil, false
	}
	return tx.delta()
}

// pagesFor returns the number of journal pages that an encoded record takes.
func pagesFor(encoded []byte) int { return (len(encoded) + pageRoom - 1) / pageRoom }

// sealRecord splits an encoded record into encrypted pages, starting at index `first`. Each page
// stores the indexes of the record's first and last pages.
func sealRecord(box *seal.Box, first int, encoded []byte) (pages []byte) {
	page := first
	last := first + pagesFor(encoded) - 1
	for piece := range slices.Chunk(encoded, pageRoom) {
		var w canon.Writer
		w.Uint(uint64(first))
		w.Uint(uint64(last))
		w.Bytes(piece)
		w.Fixed(make([]byte, pageBytes-seal.Overhead-len(w.Buf)))
		pages = box.AppendSeal(pages, numberKey(uint64(page)), w.Buf)
		page++
	}
	return pages
}

// keepInMemory holds the changes of a journalled transaction in memory until the next checkpoint.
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

// unsavedBlob returns the ciphertext of a blob that is held in memory because it has not been
// written to the bbolt file yet. It returns nil for any other blob.
func (db *DB) unsavedBlob(id uint64) []byte {
	db.pins.Lock()
	defer db.pins.Unlock()
	return db.unsaved[id]
}

// unsavedSize returns the total size in bytes of the blobs that the next checkpoint will write.
func (db *DB) unsavedSize() (n int) {
	for _, e := range db.journal.entries {
		if e != nil {
			n += len(db.unsavedBlob(e.content().id))
		}
	}
	return n
}

// saveJournal writes the journalled changes to the bbolt file. The argument `keep` says whether the
// journal remains in use afterwards.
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

// restartJournal resets the journal after a checkpoint has saved the given version of the state.
// `box` is the key that will encrypt future journal pages. If `box` is nil, the journal file is
// removed.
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
		// If the journal file cannot be removed now, the next Open removes it.
		_ = db.exclusively(func() error {
			db.closeJournal()
			j.file = nil
			return os.Remove(db.journalPath())
		})
	}
	j.marked = box != nil
	j.box = box
	j.next = 0
	j.journalChanges = journalChanges{}
}

// endJournal moves the journalled changes into the bbolt file and removes the journal. It does
// nothing if there is no journal.
func (db *DB) endJournal() error {
	tx, err := db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	return tx.EndJournal()
}

// EndJournal commits the transaction directly to the bbolt file, together with all journalled
// changes, and removes the journal. It does nothing if there is no journal.
func (tx *Tx) EndJournal() error {
	if j := &tx.db.journal; !j.marked && j.file == nil {
		return nil
	}
	tx.endsJournal = true
	return tx.Commit()
}

// replayJournal applies the journal, if any, to the state that Open has just loaded.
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
		// The bbolt file's format version shows that no journal is in use, so any journal file that
		// is left is obsolete.
		_ = os.Remove(db.journalPath())
		return nil
	}
	found, err := db.readJournal(db.journalPath(), root)
	if err != nil {
		return err
	}
	if found.damaged {
		return damagef("the newest rows are in the journal %s, which is damaged or missing",
			db.journalPath())
	}
	return db.replay(found.sound)
}

// journalContents is the result of reading a journal file.
type journalContents struct {
	sound   []*delta
	damaged bool     // true if part of the journal is lost or unreadable
	later   []*delta // readable journal records that come after the damaged part
}

// readJournal reads the journal that was written after a checkpoint. `root` is the encrypted root
// record of that checkpoint.
//
// The journal ends at the first page that cannot be decrypted. Such a page is normal after an
// interrupted write. The journal is considered damaged only if that page has been wiped (see
// hasWipedPage), or if a later record comes after the page.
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
	// These variables track the journal record that is being read: the index of its first page, and
	// the number of its pages read so far.
	var from, pieces uint64
	var end uint64 // index of the page after the last intact journal record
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

// replay applies the given journal records to the in-memory state. It writes nothing to disk, so a
// store can be opened even if the disk is full.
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
