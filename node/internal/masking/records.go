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

// Dir is the subdirectory of a node's directory that holds the Records.
const Dir = "masks"

// These are the suffixes of a job's two files. The ".used" file holds the job's unmaskHistory. The
// ".answer" file holds the unmaskReply for the job's current round.
const (
	usedFile  = ".used"
	replyFile = ".answer"
)

// Records stores the secure aggregation state that must survive a restart of the node. For each
// job, it keeps a permanent history of the sums that the node has helped to unmask. Until a round
// ends, it also keeps the secret shares that the node will reveal to unmask that round's sum. All
// files are encrypted. Records is safe for concurrent use with different jobs.
type Records struct {
	dir     string
	box     *seal.Box
	cluster string
	write   func(sealedfile.File, []byte) error
	exists  atomic.Bool

	weightsMu sync.Mutex // guards weightsFile
	rowsMu    sync.Mutex // serialises useRows
	durable   bool
	mirrorMu  sync.Mutex            // guards access to the files that are stored in two copies
	lost      atomic.Pointer[error] // set when both copies of a file are lost; keeps the first error
}

// OpenRecords opens the records in a node's directory without creating any files. If durable is
// false, writes are not synced, so they survive a process crash but not a power failure. That is
// enough for experiments.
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
		// A name that starts with a dot is a temporary file left by a crash. Destroy it.
		if err == nil && strings.HasPrefix(e.Name(), ".") {
			err = shred.File(filepath.Join(r.dir, e.Name()))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open the records of masked rounds: %w", err)
	}
	return r, nil
}

// create creates the directory for the records. It syncs the parent directory, so that the new
// directory survives a power failure.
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

// load reads a record. It returns nil if the file does not exist.
func (r *Records) load(path string) ([]byte, error) {
	if r.isMirrored(path) {
		return r.loadMirrored(path)
	}
	body, _, err := sealedfile.In(r.dir, filepath.Base(path), r.box).Read()
	return body, err
}

// sumID identifies a sum by the values that were added and the nodes that contributed them.
type sumID struct {
	// The content field identifies the values that were summed. It is zero if the nodes never send
	// those values a second time.
	content   [32]byte
	survivors [32]byte // digest of the contributing nodes' public keys
}

// repeatableSum returns the sumID of all sums that the job's history does not restrict; see
// jobspec.Declared.MayUnmaskAgain. Saved replies contain it, so it must not change.
func repeatableSum() sumID { return sumID{content: sha256.Sum256([]byte("unused rows"))} }

func (s sumID) write(w *canon.Writer) {
	w.Fixed(s.content[:])
	w.Fixed(s.survivors[:])
}

func readSum(r *canon.Reader) (s sumID) {
	copy(s.content[:], r.Fixed(32))
	copy(s.survivors[:], r.Fixed(32))
	return s
}

// maxSums is the maximum number of sums in a job's unmaskHistory. That history stops coordinators
// from obtaining two sums of the same values.
//
// It is safe to drop old sums from the history. Honest coordinators repeat only recent sums, and
// malicious ones could bypass the history anyway by submitting a new job.
const maxSums = 256

// unmaskHistory records the sums that a node has helped to unmask in a job.
type unmaskHistory struct {
	round uint64 // the latest unmasked round
	// The reply field is the digest of the unmaskReply that the node sent in the latest unmasked
	// round. It is zero if the node has not helped to unmask any round.
	reply [32]byte
	model []byte  // blob id of the model from which that round started
	sums  []sumID // sums whose values could be requested again, oldest first
}

// RepeatedSumError is returned if a round would let the coordinators unmask a second sum of the
// same values. They could subtract one sum from the other to isolate a node's contribution. The
// error's text is safe to send to the coordinators.
type RepeatedSumError struct{ text string }

func (e *RepeatedSumError) Error() string { return e.text }

// ErrDamaged is returned if the node cannot determine which rounds of a job it has helped to
// unmask.
var ErrDamaged = errors.New("the node's record of the job's unmasked rounds is damaged")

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
		return u, fmt.Errorf("%w: %w; without this file, the node cannot prevent coordinators from "+
			"unmasking a round twice. Ask an operator to submit the job under another name", ErrDamaged, err)
	}
	return u, nil
}

// check returns an error if the node has already helped to unmask this round or a later one.
func (r *Records) check(job string, round uint64) error {
	u, err := r.history(job)
	if err != nil {
		return err
	}
	return u.allows(round, sumID{})
}

// HasEvaluated reports whether the node has already contributed its evaluation of the given model.
// It looks at the last round that the node helped to unmask, and returns true if that round started
// from this model. It also returns true if the job's unmaskHistory is unreadable.
func (r *Records) HasEvaluated(job string, model []byte) bool {
	u, err := r.history(job)
	return err != nil || len(model) > 0 && bytes.Equal(u.model, model)
}

func (u unmaskHistory) allows(round uint64, s sumID) error {
	if s == repeatableSum() {
		return nil
	}
	if u.reply != [32]byte{} && round <= u.round {
		return &RepeatedSumError{fmt.Sprintf("the node has already helped to unmask round %d, and "+
			"participates only in later rounds", u.round)}
	}
	return u.allowsSum(s)
}

// with returns the history with the sum s added. It skips s if nodes never send the same values
// again. If the history is full, it drops the oldest sum that is not over a fixed set of nodes.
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

// errNotRecorded is returned if a job's unmaskHistory could not be written to disk. A retry may
// succeed.
var errNotRecorded = errors.New("cannot record the round as unmasked")

// markUnmasked records in the job's history that the node has helped to unmask a round. Call it
// before sending the reply, whose secret shares unmask the round's sum. Calling it again with the
// same reply succeeds, so the node may resend that reply.
func (r *Records) markUnmasked(a *unmaskReply) error {
	u, err := r.history(a.key.Job)
	digest := sha256.Sum256(a.encode())
	if err != nil || u.reply == digest || a.sum == repeatableSum() {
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
