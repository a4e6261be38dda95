package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// LogFile is the file name of the Raft log in the coordinator's directory.
const LogFile = "raft.db"

var (
	LogBucket    = []byte("log")
	stableBucket = []byte("stable")
)

// errNotFound is returned when Raft reads a metadata key, such as its current term, that was never
// set. The raft library compares the error text, so the text must not change.
var errNotFound = errors.New("not found")

// deleteBatchSize is the maximum number of log entries deleted in one transaction.
const deleteBatchSize = 1000

// LogStore stores Raft's log entries and its metadata, such as the current term and vote, in a
// bbolt database. The raft library calls the metadata part the stable store. Every value is
// encrypted with the coordinator's data key, using its bucket and key as associated data. A
// modified, swapped or partially written record therefore fails to decrypt. Each call to StoreLogs
// costs one fsync.
type LogStore struct {
	*disk.Gate
	path         string
	DB           *bbolt.DB
	box          *seal.Box
	onWriteError func(error) // called after a failed write (e.g. full disk); may be nil

	writeError atomic.Pointer[error] // error of the last write; nil if it succeeded
	// checkpoint is that of the latest state. It is nil until a command has been applied.
	checkpoint atomic.Pointer[checkpoint]

	closing atomic.Bool // true while Raft is shutting down
	// ReadOnly makes all further writes fail. It is set if the coordinator shuts down before a new
	// Raft term could be saved; see keyTerm.
	ReadOnly atomic.Bool
}

// readLog opens an existing store for reading and verifies every record in it. Raft's safety
// depends on the stored log and votes, so a damaged record must never be used.
func readLog(path string, box *seal.Box) (*LogStore, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	if info.Size() == 0 {
		return nil, fmt.Errorf("open raft log %s: the file is empty; %s", path, DamageHint)
	}
	s := &LogStore{path: path, box: box}
	if err := s.openFile(true, s.verify); err != nil {
		return nil, err
	}
	return s, nil
}

// openLog opens or creates the store for writing.
func openLog(path string, box *seal.Box, g *disk.Gate) (*LogStore, error) {
	// Verify an existing file in read-only mode first. Opening a damaged file for writing would
	// crash the process, because bbolt then scans the file in goroutines whose panics cannot be
	// recovered.
	verified, err := readLog(path, box)
	if err == nil {
		err = verified.Close()
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	s := &LogStore{Gate: g, path: path, box: box}
	if err := s.openFile(false, s.makeBuckets); err != nil {
		return nil, err
	}
	return s, nil
}

// CreateEmptyLog creates an empty Raft log for a new coordinator, unless an empty one already
// exists. It returns an error if the file contains Raft data, because that data must belong to
// another coordinator.
func CreateEmptyLog(path string, box *seal.Box) error {
	if _, err := os.Stat(path); err == nil {
		return emptyRaftLog(path, box)
	}
	// Create the database under a temporary name and then rename it, so that a power failure cannot
	// leave an incomplete file at path.
	begun := path + ".new"
	if err := os.Remove(begun); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("create raft log: %w", err)
	}
	if err := emptyRaftLog(begun, box); err != nil {
		return err
	}
	return osfile.Rename(begun, path)
}

// emptyRaftLog opens or creates a store and checks that it is empty.
func emptyRaftLog(path string, box *seal.Box) error {
	s, err := openLog(path, box.Sub("raft"), &disk.Gate{})
	if err != nil {
		return err
	}
	used, err := raft.HasExistingState(s, s, raft.NewDiscardSnapshotStore())
	if err == nil && used {
		err = fmt.Errorf("%s contains the log of a coordinator whose identity is missing; use an empty "+
			"directory", path)
	}
	return errors.Join(err, s.Close())
}

// openFile opens the database and calls f to prepare it. If f fails, it closes the database.
func (s *LogStore) openFile(readOnly bool, f func() error) error {
	s.DB = nil
	err := recoverCorruption(func() (err error) {
		s.DB, err = bbolt.Open(s.path, 0o600, &bbolt.Options{
			Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
			ReadOnly: readOnly,
		})
		if err != nil {
			return err
		}
		return f()
	})
	if errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("open raft log %s: another coordinator is using this directory: %w", s.path,
			err)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("open raft log %s: %w", s.path, err)
	if s.DB != nil {
		err = errors.Join(err, s.DB.Close())
	}
	return err
}

func (s *LogStore) makeBuckets() error {
	return s.update(func(tx *bbolt.Tx) error {
		for _, b := range [][]byte{LogBucket, stableBucket} {
			if _, err := tx.CreateBucketIfNotExists(b); err != nil {
				return err
			}
		}
		return nil
	})
}

// recoverCorruption calls f, which accesses the bbolt database. A damaged file can make bbolt panic
// or cause a memory fault. recoverCorruption converts both into an error that includes DamageHint.
func recoverCorruption(f func() error) (err error) {
	// bbolt maps the file into memory, so reading past the end of a truncated file causes a memory
	// fault. Turn such a fault into a panic that can be recovered.
	faults := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(faults)
		if r := recover(); r != nil {
			err = fmt.Errorf("the file is damaged (%v); %s", r, DamageHint)
		}
	}()
	return f()
}

// DamageHint tells the operator what to do when the stored Raft log or vote is damaged.
const DamageHint = "this coordinator cannot safely vote with damaged Raft data: " + RejoinHint

// RejoinHint tells the operator how to replace this coordinator.
const RejoinHint = "remove it from the cluster and join again with an empty directory (choir " +
	"cluster remove NAME, then choir coordinator --join TOKEN)"

// checkComplete checks that the log has no gaps after the given snapshot index. Gaps before that
// index are normal. They arise when Raft installs a snapshot from another replica, and keeps the
// old log entries.
func (s *LogStore) checkComplete(snapshot uint64) error {
	return s.DB.View(func(tx *bbolt.Tx) error {
		c, want := tx.Bucket(LogBucket).Cursor(), snapshot+1
		for k, _ := c.Seek(IndexKey(want)); k != nil; k, _ = c.Next() {
			i := binary.BigEndian.Uint64(k)
			if i != want {
				return fmt.Errorf("open raft log %s: entries %d to %d are missing; %s", s.path, want, i-1,
					DamageHint)
			}
			want++
		}
		return nil
	})
}

// verify checks the database for damage by decrypting every record.
func (s *LogStore) verify() error {
	info, err := os.Stat(s.path)
	if err != nil {
		return err
	}
	return s.DB.View(func(tx *bbolt.Tx) error {
		// bbolt always grows the file before it uses new pages. If the file is smaller than the
		// size recorded in the database, it must have been truncated.
		if info.Size() < tx.Size() {
			return fmt.Errorf("the file is truncated: it has %d of %d bytes; %s", info.Size(), tx.Size(),
				DamageHint)
		}
		if k, _ := tx.Cursor().First(); k == nil {
			return nil // The file has no buckets because nothing was ever written to it. This is not damage.
		}
		if tx.Bucket(LogBucket) == nil || tx.Bucket(stableBucket) == nil {
			return fmt.Errorf("a database bucket is missing; %s", DamageHint)
		}
		err := tx.Bucket(LogBucket).ForEach(func(k, v []byte) error {
			if len(k) != 8 {
				return fmt.Errorf("raft log key %x is malformed; %s", k, DamageHint)
			}
			b, err := s.open(LogBucket, k, v)
			if err != nil {
				return err
			}
			return decodeLog(b, binary.BigEndian.Uint64(k), &raft.Log{})
		})
		if err != nil {
			return err
		}
		return tx.Bucket(stableBucket).ForEach(func(k, v []byte) error {
			_, err := s.open(stableBucket, k, v)
			return err
		})
	})
}

func associatedData(bucket, key []byte) []byte {
	return append(append(append([]byte(nil), bucket...), '|'), key...)
}

func (s *LogStore) open(bucket, key, sealed []byte) ([]byte, error) {
	plain, err := s.box.Open(associatedData(bucket, key), sealed)
	if err != nil {
		what := fmt.Sprintf("raft stable store value %s", key)
		if string(bucket) == string(LogBucket) {
			what = fmt.Sprintf("raft entry %d", binary.BigEndian.Uint64(key))
		}
		return nil, fmt.Errorf("%s failed its integrity check; %s: %w", what, DamageHint, err)
	}
	return plain, nil
}

func IndexKey(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }

// Close closes the database file.
func (s *LogStore) Close() error { return s.DB.Close() }

// FirstIndex returns the first index in the log, or 0 if the log is empty.
func (s *LogStore) FirstIndex() (uint64, error) {
	return s.boundaryIndex(func(c *bbolt.Cursor) []byte { k, _ := c.First(); return k })
}

// LastIndex returns the last index in the log, or 0 if the log is empty.
func (s *LogStore) LastIndex() (uint64, error) {
	return s.boundaryIndex(func(c *bbolt.Cursor) []byte { k, _ := c.Last(); return k })
}

func (s *LogStore) boundaryIndex(at func(*bbolt.Cursor) []byte) (i uint64, err error) {
	err = s.DB.View(func(tx *bbolt.Tx) error {
		if k := at(tx.Bucket(LogBucket).Cursor()); k != nil {
			i = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	return i, err
}

// GetLog reads one entry.
func (s *LogStore) GetLog(i uint64, l *raft.Log) error {
	return s.DB.View(func(tx *bbolt.Tx) error {
		k := IndexKey(i)
		sealed := tx.Bucket(LogBucket).Get(k)
		if sealed == nil {
			return raft.ErrLogNotFound
		}
		b, err := s.open(LogBucket, k, sealed)
		if err != nil {
			return err
		}
		return decodeLog(b, i, l)
	})
}

// StoreLog writes one entry.
func (s *LogStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs writes entries and the latest checkpoint in one transaction.
func (s *LogStore) StoreLogs(ls []*raft.Log) error {
	return s.update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(LogBucket)
		b.FillPercent = 0.95
		for _, l := range ls {
			k := IndexKey(l.Index)
			if err := b.Put(k, s.box.Seal(associatedData(LogBucket, k), encodeLog(l))); err != nil {
				return err
			}
		}
		return s.putCheckpoint(tx)
	})
}

// update runs a write transaction. It returns disk.ErrKilled if the store no longer accepts writes.
func (s *LogStore) update(f func(tx *bbolt.Tx) error) error {
	if s.ReadOnly.Load() {
		return disk.ErrKilled
	}
	err := s.Write(func() error { return s.DB.Update(f) })
	if err == nil {
		s.writeError.Store(nil)
	} else {
		s.writeError.Store(&err)
	}
	if err != nil && s.onWriteError != nil && !errors.Is(err, disk.ErrKilled) {
		s.onWriteError(err)
	}
	return err
}

// checkWritable returns the error that prevents writes to the Raft log, or nil if the log is
// writable. If the last write failed, it makes a test write to detect recovery, because Raft may
// have nothing more to write.
func (s *LogStore) checkWritable() error {
	if s.writeError.Load() == nil {
		return nil
	}
	return s.Set([]byte("Probe"), nil)
}

func encodeLog(l *raft.Log) []byte {
	b := make([]byte, 0, 21+len(l.Extensions)+len(l.Data))
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type))
	// Store 0 if the entry has no timestamp, as can be the case for entries that Raft creates
	// itself.
	appended := int64(0)
	if !l.AppendedAt.IsZero() {
		appended = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(appended))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	b = append(b, l.Extensions...)
	return append(b, l.Data...)
}

func decodeLog(b []byte, i uint64, l *raft.Log) error {
	if len(b) < 21 || uint64(binary.BigEndian.Uint32(b[17:])) > uint64(len(b)-21) {
		return fmt.Errorf("raft entry %d of %d bytes is malformed", i, len(b))
	}
	n := 21 + int(binary.BigEndian.Uint32(b[17:]))
	*l = raft.Log{
		Index: i, Term: binary.BigEndian.Uint64(b), Type: raft.LogType(b[8]),
		Extensions: b[21:n:n], Data: b[n:],
	}
	if ns := int64(binary.BigEndian.Uint64(b[9:])); ns != 0 {
		l.AppendedAt = time.Unix(0, ns)
	}
	return nil
}

// DeleteRange deletes the entries from lo to hi inclusive, in several short transactions.
func (s *LogStore) DeleteRange(lo, hi uint64) error {
	for {
		more, err := s.deleteBatch(lo, hi)
		if err != nil {
			return fmt.Errorf("delete raft entries %d to %d: %w", lo, hi, err)
		}
		if !more {
			return nil
		}
	}
}

// deleteBatch deletes up to deleteBatchSize of the entries from lo to hi in one transaction, and
// reports whether more remain.
//
// A crash between two batches must leave no gap. Raft deletes either a prefix that a snapshot
// covers, or a suffix that conflicts with the leader's log. A prefix is therefore deleted from its
// start, and a suffix from its end. The whole log counts as a suffix, because no snapshot may cover
// it.
func (s *LogStore) deleteBatch(lo, hi uint64) (more bool, err error) {
	err = s.update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(LogBucket)
		cursor := bucket.Cursor()
		key, _ := cursor.Last()
		advance := cursor.Prev
		if key != nil && binary.BigEndian.Uint64(key) > hi {
			key, _ = cursor.Seek(IndexKey(lo))
			advance = cursor.Next
		}
		var batch []uint64
		for ; key != nil; key, _ = advance() {
			index := binary.BigEndian.Uint64(key)
			if index < lo || index > hi {
				break
			}
			if len(batch) == deleteBatchSize {
				more = true
				break
			}
			batch = append(batch, index)
		}
		for _, index := range batch {
			if err := bucket.Delete(IndexKey(index)); err != nil {
				return err
			}
		}
		return nil
	})
	return more, err
}

// Set writes a Raft metadata value, such as the current term or vote. If writing the term fails,
// Set retries instead of returning an error; see keyTerm.
func (s *LogStore) Set(k, v []byte) error {
	put := func() error {
		return s.update(func(tx *bbolt.Tx) error { return s.put(tx, k, v) })
	}
	err := put()
	if string(k) != keyTerm {
		return err
	}
	for wait := 50 * time.Millisecond; err != nil && !errors.Is(err, disk.ErrKilled) &&
		!s.closing.Load(); wait = min(2*wait, time.Second) {
		// The term could not be saved, perhaps because the disk is full. Keep retrying. This blocks
		// Raft on this coordinator until the write succeeds.
		time.Sleep(wait)
		err = put()
	}
	// The retries ended because the coordinator is shutting down, and the Raft term is still not
	// saved. Make all later writes fail, so that Raft cannot vote or accept entries in that term.
	if err != nil && !errors.Is(err, disk.ErrKilled) {
		s.ReadOnly.Store(true)
	}
	return nil
}

// put encrypts a value and adds it to the stable store.
func (s *LogStore) put(tx *bbolt.Tx, k, v []byte) error {
	return tx.Bucket(stableBucket).Put(k, s.box.Seal(associatedData(stableBucket, k), v))
}

// keyTerm is the database key under which Raft saves its current term. Raft panics if this write
// fails, so Set retries it until it succeeds. If the coordinator is killed or stopped during the
// retries, Set reports success although the term was not saved. This is safe because all further
// writes then fail, and Raft cannot grant a vote or acknowledge an entry without another write.
const keyTerm = "CurrentTerm"

// Get reads a Raft metadata value, such as the current term or vote.
func (s *LogStore) Get(k []byte) (v []byte, err error) {
	err = s.DB.View(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(stableBucket)
		if bucket == nil { // nothing was ever written to the file
			return errNotFound
		}
		sealed := bucket.Get(k)
		if sealed == nil {
			return errNotFound
		}
		v, err = s.open(stableBucket, k, sealed)
		return err
	})
	return v, err
}

// SetUint64 is like Set for an integer value.
func (s *LogStore) SetUint64(k []byte, v uint64) error { return s.Set(k, IndexKey(v)) }

// GetUint64 is like Get for an integer value.
func (s *LogStore) GetUint64(k []byte) (uint64, error) {
	v, err := s.Get(k)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("stable store value %s has %d bytes; expected 8", k, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}
