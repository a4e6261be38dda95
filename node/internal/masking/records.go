package masking

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Dir is the directory of the records within a node's.
const Dir = "masks"

// Ends of the names of a job's two files.
const (
	usedFile  = ".used"
	replyFile = ".answer"
)

// Records is what a node keeps of masked rounds: for each job, what it has helped to unmask, for
// good, and its prepared answer, until that round ends. All files are sealed. It is safe for
// concurrent use with different jobs.
type Records struct {
	dir     string
	box     *seal.Box
	cluster string
	write   func(sealedfile.File, []byte) error
	exists  atomic.Bool

	weightsMu sync.Mutex // guards the file of public weights
	durable   bool
	mirrorMu  sync.Mutex            // held while a file that has a spare is read or written
	lost      atomic.Pointer[error] // the first record without a sound copy
}

// OpenRecords opens the records in a node's directory, and creates nothing. Unless they are
// durable, they survive the process but not the machine, which is enough for an experiment.
func OpenRecords(dir string, box *seal.Box, cluster string, durable bool) (*Records, error) {
	r := &Records{dir: filepath.Join(dir, Dir), box: box, cluster: cluster,
		write: sealedfile.File.Write, durable: durable}
	if !durable {
		r.write = sealedfile.File.WriteUnsynced
	}
	r.repairAll()
	entries, err := os.ReadDir(r.dir)
	if errors.Is(err, os.ErrNotExist) {
		return r, nil
	}
	r.exists.Store(true)
	for _, e := range entries {
		if err == nil && strings.HasPrefix(e.Name(), ".") { // an incomplete file that a crash left
			err = shred.File(filepath.Join(r.dir, e.Name()))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open the records of masked rounds: %w", err)
	}
	return r, nil
}

// Any reports whether the node has ever taken part in a masked round. It is false for nil.
func (r *Records) Any() bool { return r != nil && r.exists.Load() }

// create makes the directory, and syncs its parent so that a power cut cannot take it away.
func (r *Records) create() error {
	if r.exists.Load() {
		return nil
	}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	err := osfile.SyncDir(filepath.Dir(r.dir))
	r.exists.Store(err == nil)
	return err
}

func (r *Records) path(job, kind string) string {
	var w canon.Writer
	w.String(r.cluster)
	w.String(job)
	return filepath.Join(r.dir, fmt.Sprintf("%x%s", sha256.Sum256(w.Buf), kind))
}

func (r *Records) save(path string, body []byte) error {
	if r.isMirrored(path) {
		return r.saveMirrored(path, body)
	}
	return r.write(sealedfile.In(r.dir, filepath.Base(path), r.box), body)
}

// load returns nil if there is no such file.
func (r *Records) load(path string) ([]byte, error) {
	if r.isMirrored(path) {
		return r.loadMirrored(path)
	}
	body, _, err := sealedfile.In(r.dir, filepath.Base(path), r.box).Read()
	return body, err
}

// sumID says which numbers were added up, and whose.
type sumID struct {
	content   [32]byte // equal for sums that would repeat; zero if this one would not
	survivors [32]byte // digest of their keys
}

func (s sumID) write(w *canon.Writer) {
	w.Fixed(s.content[:])
	w.Fixed(s.survivors[:])
}

func readSum(r *canon.Reader) (s sumID) {
	copy(s.content[:], r.Fixed(32))
	copy(s.survivors[:], r.Fixed(32))
	return s
}

// maxSums is how many repeating sums of a job a node remembers. Honest coordinators repeat only
// recent ones, and others can as well submit a new job.
const maxSums = 256

// unmaskHistory is what a node has helped to unmask in a job.
type unmaskHistory struct {
	round uint64   // the highest
	reply [32]byte // digest of its answer in that round; zero if there was no round
	model []byte   // that this round trained
	sums  []sumID  // oldest first
}

// RepeatedSumError refuses a round that would give coordinators a second sum to subtract from a
// first. Coordinators may hear its text.
type RepeatedSumError struct{ text string }

func (e *RepeatedSumError) Error() string { return e.text }

// ErrDamaged says that the node cannot tell which rounds of a job it has helped to unmask.
var ErrDamaged = errors.New("its record of the job's unmasked rounds is damaged")

func (r *Records) history(job string) (u unmaskHistory, err error) {
	path := r.path(job, usedFile)
	body, err := r.load(path)
	if err == nil && body != nil {
		in := canon.NewReader(body)
		u.round = in.Uint()
		copy(u.reply[:], in.Fixed(32))
		u.model = in.Bytes()
		u.sums = make([]sumID, in.Len(64))
		for i := range u.sums {
			u.sums[i] = readSum(in)
		}
		err = in.Close()
	}
	if err != nil {
		return u, fmt.Errorf("%w: %w; ask for a job of another name: without the file, "+
			"coordinators could unmask a round twice", ErrDamaged, err)
	}
	return u, nil
}

// check refuses a round that the node has helped to unmask, and all earlier ones.
func (r *Records) check(job string, round uint64) error {
	u, err := r.history(job)
	if err != nil {
		return err
	}
	return u.allows(round, sumID{})
}

// HasEvaluated reports whether the last round that the node helped to unmask began with this model,
// and so had the node's evaluation of it.
func (r *Records) HasEvaluated(job string, model []byte) bool {
	u, err := r.history(job)
	return err != nil || len(model) > 0 && bytes.Equal(u.model, model)
}

func (u unmaskHistory) allows(round uint64, s sumID) error {
	if u.reply != [32]byte{} && round <= u.round {
		return &RepeatedSumError{fmt.Sprintf("it has helped to unmask round %d, and takes part only in later "+
			"ones", u.round)}
	}
	return u.allowsSum(s)
}

// with adds a sum that would repeat, and forgets the oldest of too many. It forgets no fixed set.
func (u unmaskHistory) with(s sumID) unmaskHistory {
	if s.content == [32]byte{} || slices.Contains(u.sums, s) {
		return u
	}
	if i := slices.IndexFunc(u.sums, func(o sumID) bool { return !o.isSet() }); i >= 0 &&
		len(u.sums) >= maxSums {
		u.sums = slices.Delete(u.sums, i, i+1)
	}
	u.sums = append(u.sums, s)
	return u
}

// errNotRecorded says that use may succeed later.
var errNotRecorded = errors.New("the round cannot be recorded as used")

// markUnmasked records that an answer is about to be sent. The same answer may be sent again.
func (r *Records) markUnmasked(a *unmaskReply) error {
	u, err := r.history(a.key.Job)
	digest := sha256.Sum256(a.encode())
	if err != nil || u.reply == digest {
		return err
	}
	if err := u.allows(a.key.Round, a.sum); err != nil {
		return err
	}
	u.round, u.reply, u.model = a.key.Round, digest, a.model
	return r.saveHistory(a.key.Job, u.with(a.sum))
}

func (r *Records) saveHistory(job string, u unmaskHistory) error {
	var w canon.Writer
	w.Uint(u.round)
	w.Fixed(u.reply[:])
	w.Bytes(u.model)
	w.Uint(uint64(len(u.sums)))
	for _, s := range u.sums {
		s.write(&w)
	}
	if err := r.save(r.path(job, usedFile), w.Buf); err != nil {
		return fmt.Errorf("%w: %w", errNotRecorded, err)
	}
	return nil
}
