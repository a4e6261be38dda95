package engine

import (
	"context"
	"errors"
	"maps"
	"os"
	"sync"
	"time"

	"choir.example/privacy/seal"
)

// Small commits share a sync of the journal (group commit). A commit joins a group under the edit
// lock, and waits without it. One of the waiting writers writes the group as a single journal
// record, syncs it, and publishes its commits in order. Meanwhile the next group forms.
//
//   - Readers see only durable states. Only a transaction from DB.Join builds on a queued state.
//     Any other holder of the edit lock first drains the queue.
//   - At most one record is not synced, so a power cut cannot leave an intact record after a torn
//     one. readJournal would take that for damage.
//   - If the journal fails, a checkpoint saves the queued commits. If that fails too, they all
//     fail, and nothing has changed.

// groupBytes limits the size of the blobs that one group holds in memory.
const groupBytes = 4 * unsavedBytes

// commitQueue holds the commits that are not durable yet.
type commitQueue struct {
	// syncing has capacity 1, and serves as the lock for saving and publishing groups. Acquire it
	// after the edit lock and before DB.writes.
	syncing  chan struct{}
	lastSync lastSync      // guarded by syncing
	joined   chan struct{} // has capacity 1; signalled when a commit is queued

	mu     sync.Mutex // guards the fields below, and a group until it is closed
	groups []*group   // oldest first; at most one that is being synced, and one that is forming
	failed bool       // the oldest group could not be written to the journal
}

// group is a run of commits that become durable together.
type group struct {
	record  *delta // the changes of all commits
	encoded []byte // the encoding of record
	state   *State // the result of the last commit
	publish []func()
	closed  bool // no more commits may join

	// where and how the record is written
	file      *os.File
	box       *seal.Box
	firstPage int

	// what undoing the group takes
	before    journalChanges
	hintDrift uint64
	blobs     []uint64
	blobBytes int

	done chan struct{} // closed once the commits are published, or err is set
	err  error
}

// newest returns the last group, or nil if all commits are durable.
func (q *commitQueue) newest() *group {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.groups) == 0 {
		return nil
	}
	return q.groups[len(q.groups)-1]
}

// enqueue adds the transaction to the forming group, unless the journal cannot take it.
func (tx *Tx) enqueue(next *State, added, removed []entry) bool {
	record, ok := tx.journalRecord()
	if !ok {
		return false
	}
	encoded := record.encode()
	if pagesFor(encoded) > smallPages {
		return false
	}
	j := &tx.db.journal
	q := &tx.db.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	var g *group
	if n := len(q.groups); n > 0 && !q.groups[n-1].closed {
		g = q.groups[n-1]
		record = g.record.followedBy(record)
		encoded = record.encode()
	} else {
		g = tx.db.newGroup()
	}
	end := g.firstPage + pagesFor(encoded)
	if q.failed || end > JournalPages || g.blobBytes+tx.bytes > groupBytes {
		return false
	}
	if g.record == nil {
		q.groups = append(q.groups, g)
	}
	g.record = record
	g.encoded = encoded
	g.state = next
	g.publish = append(g.publish, func() { tx.publish(next, added, removed) })
	g.blobBytes += tx.bytes
	for id := range tx.pending {
		g.blobs = append(g.blobs, id)
	}
	j.next = end
	tx.keepInMemory(added, removed)
	tx.awaited = g
	q.signalJoin()
	return true
}

// newGroup returns an empty group at the end of the journal. The caller must hold the edit lock.
func (db *DB) newGroup() *group {
	j := &db.journal
	return &group{file: j.file, box: j.box, firstPage: j.next, hintDrift: db.hintDrift,
		before: journalChanges{maps.Clone(j.entries), maps.Clone(j.hints), j.grown},
		done:   make(chan struct{})}
}

// Wait ends a transaction from DB.Join. It returns once everything that the transaction has read
// or committed is durable and visible. After an error, its changes are lost, and what it has read
// may never have been stored.
func (tx *Tx) Wait() error {
	tx.Abort()
	g := tx.awaited
	if g == nil {
		return nil
	}
	if !tx.db.syncThrough(g) {
		_ = tx.db.lockEdits(context.Background()) // drains the queue
		<-tx.db.edits
	}
	if g.err == nil {
		tx.db.collectQuietly(fewBlobs + 1)
	}
	return g.err
}

// drain empties the queue, and returns an error if commits had to be undone. The caller must hold
// the edit lock.
func (db *DB) drain() error {
	g := db.queue.newest()
	if g == nil {
		return nil
	}
	if !db.syncThrough(g) {
		db.checkpointQueue()
	}
	return g.err
}

// syncThrough waits until g is done, and syncs groups whenever no other writer does. It returns
// false if the journal has failed.
func (db *DB) syncThrough(g *group) bool {
	for {
		select {
		case <-g.done:
			return true
		case db.queue.syncing <- struct{}{}:
		}
		ok := g.isDone() || db.syncOldest()
		<-db.queue.syncing
		if !ok {
			return false
		}
	}
}

func (g *group) isDone() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

// syncOldest writes the oldest group to the journal and publishes it. It reports whether that
// succeeded. The caller must hold commitQueue.syncing.
func (db *DB) syncOldest() bool {
	q := &db.queue
	q.gather()
	q.mu.Lock()
	g := q.groups[0]
	g.closed = true
	failed := q.failed
	q.mu.Unlock()
	began := time.Now()
	// A failed sync is never repeated, because the system may have dropped the unwritten pages. The
	// checkpoint that follows reports the error if the problem persists.
	if failed || db.writeRecord(g) != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.failed = true
		return false
	}
	q.lastSync = lastSync{ended: time.Now(), took: time.Since(began), writers: q.queued()}
	q.finishOldest(nil)
	return true
}

// writeRecord makes a group durable. It syncs without DB.writes, which every commit needs.
func (db *DB) writeRecord(g *group) error {
	pages := sealRecord(g.box, g.firstPage, g.encoded)
	err := db.exclusively(func() error {
		if err := errors.Join(db.damage.writable(), db.beforeWrite()); err != nil {
			return err
		}
		_, err := g.file.WriteAt(pages, int64(g.firstPage)*pageBytes)
		return err
	})
	if err != nil {
		return err
	}
	return db.syncJournal(g.file)
}

// finishOldest removes the oldest group, which no commit may join. It publishes the group's commits
// unless they have failed with err. The caller must hold q.syncing.
func (q *commitQueue) finishOldest(err error) {
	q.mu.Lock()
	g := q.groups[0]
	q.mu.Unlock()
	if err == nil {
		for _, publish := range g.publish {
			publish()
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.groups[0] = nil
	q.groups = q.groups[1:]
	q.failed = false
	g.err = err
	close(g.done)
}

// checkpointQueue saves the queued commits to the bbolt file after the journal has failed, or else
// undoes them. The caller must hold the edit lock, so no commit can join meanwhile.
func (db *DB) checkpointQueue() {
	q := &db.queue
	q.syncing <- struct{}{}
	defer func() { <-q.syncing }()
	db.journal.box = nil // the journal is unusable until a checkpoint restarts it
	tx := db.newJoinedTx()
	defer tx.Abort()
	wrap, err := db.keys.open(tx.Base().key.String())
	if err == nil {
		err = tx.checkpoint(tx.Base(), wrap, nil, nil)
	}
	if err != nil {
		db.undoQueue()
	}
	for q.newest() != nil {
		q.finishOldest(err)
	}
}

// undoQueue removes the queued commits' changes from memory. The caller must hold the edit lock
// and commitQueue.syncing.
func (db *DB) undoQueue() {
	groups := db.queue.groups
	db.journal.journalChanges = groups[0].before
	db.hintDrift = groups[0].hintDrift
	db.pins.Lock()
	defer db.pins.Unlock()
	for _, g := range groups {
		for _, id := range g.blobs {
			delete(db.unsaved, id)
		}
	}
}
