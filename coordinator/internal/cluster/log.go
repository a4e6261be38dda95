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

// errNotFound is returned for a stable store key that was never set. The raft library compares the
// error text, so the text must not change.
var errNotFound = errors.New("not found")

// deleteBatchSize is the maximum number of log entries deleted in one transaction.
const deleteBatchSize = 1000

// LogStore implements Raft's log store and stable store on bbolt. Every value is encrypted with the
// coordinator's data key, with its bucket and key as associated data, so a modified, swapped or
// partially written record fails authentication. Each call to StoreLogs costs one fsync.
type LogStore struct {
	*disk.Gate
	path         string
	DB           *bbolt.DB
	box          *seal.Box
	onWriteError func(error) // called after a failed write (e.g. full disk); may be nil

	writeError atomic.Pointer[error] // error of the last write; nil if it succeeded

	closing  atomic.Bool // true while Raft is shutting down
	ReadOnly atomic.Bool // true if a term could not be stored; all later writes fail
}

// openLog opens or creates the store and verifies every record in it. Raft's safety depends on the
// stored log and votes, so a damaged record must never be used.
func openLog(path string, box *seal.Box, g *disk.Gate) (*LogStore, error) {
	s := &LogStore{Gate: g, path: path, box: box}
	// When bbolt opens a file for writing, it scans the file in goroutines whose panics cannot be
	// recovered. Therefore verify the file in read-only mode first.
	if info, err := os.Stat(path); err == nil {
		if info.Size() == 0 {
			return nil, fmt.Errorf("open raft log %s: the file is empty; %s", path, DamageHint)
		}
		if err := s.openFile(true, s.verify); err != nil {
			return nil, err
		}
		if err := s.DB.Close(); err != nil {
			return nil, fmt.Errorf("open raft log %s: %w", path, err)
		}
	}
	if err := s.openFile(false, s.makeBuckets); err != nil {
		return nil, err
	}
	return s, nil
}

// CreateEmptyLog creates an empty store if none exists. It returns an error if the existing store
// has entries, because they belong to another coordinator.
func CreateEmptyLog(path string, box *seal.Box) error {
	if _, err := os.Stat(path); err == nil {
		return emptyRaftLog(path, box)
	}
	begun := path + ".new" // a power failure must not leave a partial store at path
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

// recoverCorruption calls f and converts the panics and memory faults that bbolt raises on a
// damaged file into an error that includes DamageHint.
func recoverCorruption(f func() error) (err error) {
	faults := debug.SetPanicOnFault(true) // a page number may point past the end of a truncated file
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
// index are normal, because Raft keeps its old entries when it installs a snapshot from another
// replica.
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

// verify decrypts every record once.
func (s *LogStore) verify() error {
	info, err := os.Stat(s.path)
	if err != nil {
		return err
	}
	return s.DB.View(func(tx *bbolt.Tx) error {
		// bbolt extends the file before it uses new pages, so a file that is shorter than the
		// database has been truncated.
		if info.Size() < tx.Size() {
			return fmt.Errorf("the file is truncated: it has %d of %d bytes; %s", info.Size(), tx.Size(),
				DamageHint)
		}
		if k, _ := tx.Cursor().First(); k == nil {
			return nil // the database was created but never written to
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

// StoreLogs writes entries in one transaction.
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
		return nil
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

// checkWritable returns the error that prevents writes to the log, or nil if the log is writable.
// After a failed write it makes a test write, because Raft might not write again by itself.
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
	appended := int64(0) // Raft's internal entries may have no timestamp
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
	for more := true; more; {
		more = false
		err := s.update(func(tx *bbolt.Tx) error {
			c := tx.Bucket(LogBucket).Cursor()
			n := 0
			first := IndexKey(lo)
			for k, _ := c.Seek(first); k != nil && binary.BigEndian.Uint64(k) <= hi; k, _ = c.Seek(first) {
				if n++; n > deleteBatchSize {
					more = true
					return nil
				}
				if err := c.Delete(); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("delete raft entries %d to %d: %w", lo, hi, err)
		}
	}
	return nil
}

// Set writes a value to the stable store. A failed write of the Raft term is retried; see keyTerm.
func (s *LogStore) Set(k, v []byte) error {
	put := func() error {
		return s.update(func(tx *bbolt.Tx) error {
			return tx.Bucket(stableBucket).Put(k, s.box.Seal(associatedData(stableBucket, k), v))
		})
	}
	err := put()
	if string(k) != keyTerm {
		return err
	}
	for wait := 50 * time.Millisecond; err != nil && !errors.Is(err, disk.ErrKilled) &&
		!s.closing.Load(); wait = min(2*wait, time.Second) {
		// The disk may be full. A replica that cannot store its term retries, and does not
		// participate in Raft until the write succeeds.
		time.Sleep(wait)
		err = put()
	}
	// The coordinator is shutting down and the term is still not stored, so block all later writes.
	if err != nil && !errors.Is(err, disk.ErrKilled) {
		s.ReadOnly.Store(true)
	}
	return nil
}

// keyTerm is the stable store key of the Raft term. Raft panics if its term cannot be stored, so
// Set retries that write until it succeeds. If the coordinator is killed or stopped while retrying,
// Set reports success. This is safe even if Raft then responds to a message: granting a vote or
// acknowledging an entry requires another write, and all further writes fail.
const keyTerm = "CurrentTerm"

// Get reads a value from the stable store.
func (s *LogStore) Get(k []byte) (v []byte, err error) {
	err = s.DB.View(func(tx *bbolt.Tx) error {
		sealed := tx.Bucket(stableBucket).Get(k)
		if sealed == nil {
			return errNotFound
		}
		v, err = s.open(stableBucket, k, sealed)
		return err
	})
	return v, err
}

// SetUint64 writes an integer to the stable store.
func (s *LogStore) SetUint64(k []byte, v uint64) error { return s.Set(k, IndexKey(v)) }

// GetUint64 reads an integer from the stable store.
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
