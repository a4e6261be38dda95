package training

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/platform/shred"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// StrategyState stores the state that strategies keep on the node between rounds, such as
// SCAFFOLD's control variate c_i. Each job has one encrypted file.
//
// When the node computes an update, it does not yet know whether the round will include that
// update. The new state is therefore saved in a separate file, named after the attempt, and is
// called unsettled. It replaces the old state only if the attempt succeeds and includes the update.
type StrategyState struct {
	dir string
	box *seal.Box
	// unsettled maps each job to the attempt whose new state has not been committed or discarded
	// yet.
	unsettled map[string]*choirv1.RoundKey

	mu      sync.Mutex // held while state is written or dropped; guards the fields below
	erasing bool       // true from DropAll until its resume function is called
	// stale is true if the current task may have read rows that have since been erased.
	stale bool
	// hiding and staleTaskState are like erasing and stale, for DropTaskState.
	hiding, staleTaskState bool
}

// OpenStrategyState opens the strategy state in a directory. Only one process may have it open.
func OpenStrategyState(dir string, box *seal.Box) (*StrategyState, error) {
	c := &StrategyState{dir: dir, box: box, unsettled: map[string]*choirv1.RoundKey{}}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return c, nil // the directory is created on the first write
	}
	if err != nil {
		return nil, fmt.Errorf("open strategy state: %w", err)
	}
	for _, e := range entries {
		// A name that starts with a dot belongs to an incomplete file that a crash left behind.
		if strings.HasPrefix(e.Name(), ".") {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
				return nil, fmt.Errorf("open strategy state: %w", err)
			}
			continue
		}
		if key := attemptOfFile(e.Name()); key != nil {
			c.unsettled[key.Job] = key
		}
	}
	return c, nil
}

// attemptOfFile is the inverse of attemptFile: it parses a file name into a job, round and attempt.
// It returns nil if the name has another format.
func attemptOfFile(name string) *choirv1.RoundKey {
	job, attempt, _ := strings.Cut(name, ".")
	key := &choirv1.RoundKey{}
	if n, err := fmt.Sscanf(attempt, "%d.%d", &key.Round, &key.Attempt); err != nil || n != 2 {
		return nil
	}
	b, err := hex.DecodeString(job)
	if err != nil {
		return nil
	}
	key.Job = string(b)
	return key
}

func jobFile(job string) string { return hex.EncodeToString([]byte(job)) }

func attemptFile(k *choirv1.RoundKey) string {
	return fmt.Sprintf("%s.%d.%d", jobFile(k.Job), k.Round, k.Attempt)
}

// privatePrefix is the prefix of a private job's saved state.
const privatePrefix = "private "

// runPrefix starts the label that records which run of a recurring job saved the strategy state
// (see statePrefixOf). The node must not reuse state from another run, because the coordinators
// reset their own strategy state for each planned run.
const runPrefix = "run "

// statePrefixOf returns the prefix of a job's saved state.
func statePrefixOf(job *Spec) []byte {
	if job.began == 0 {
		return job.guard.statePrefix(job)
	}
	return fmt.Appendf(job.guard.statePrefix(job), "%s%d ", runPrefix, job.began)
}

// load returns a job's state as n vectors of the given length, or nil if there is no state.
func (c *StrategyState) load(job *Spec, n, length int) ([][]float32, error) {
	body, err := c.read(jobFile(job.Name))
	body, own := bytes.CutPrefix(body, statePrefixOf(job))
	own = own && !isNoised(body) && !bytes.HasPrefix(body, []byte(runPrefix))
	if err != nil || body == nil || !own {
		return nil, err
	}
	vectors, err := fedavg.DecodeState(body, n, length)
	if err != nil {
		return nil, fmt.Errorf("decode strategy state of job %s: %w", job.Name, err)
	}
	return vectors, nil
}

// savePending saves the strategy state that results from an attempt's update. The state stays in a
// separate file until the attempt's outcome is known; see Commit and Discard.
func (c *StrategyState) savePending(k *choirv1.RoundKey, job *Spec, vectors [][]float32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	body := append(statePrefixOf(job), fedavg.EncodeState(vectors)...)
	if err := c.Discard(k.Job); err != nil || c.stale && !isNoised(body) {
		return err
	}
	if err := c.write(attemptFile(k), body); err != nil {
		return err
	}
	c.unsettled[k.Job] = k
	return nil
}

func isNoised(state []byte) bool { return bytes.HasPrefix(state, []byte(privatePrefix)) }

// BeginTask must be called before a task reads rows. It records whether an erasure is in progress,
// so that savePending can avoid saving state that was derived from erased rows.
func (c *StrategyState) BeginTask() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stale, c.staleTaskState = c.erasing, c.hiding
}

// DropAll destroys the jobs' strategy state before rows are erased. Strategies then start from
// zero. Call the returned function (resume) after the erasure. Tasks that start before that call
// save no state.
//
// DropAll keeps:
//
//   - the state and cached updates of private jobs. These contain noise, and dropping them would
//     reveal whether the erased customer had rows.
//   - the tensors of personal models (see personalPart).
func (c *StrategyState) DropAll() (resume func(), err error) {
	return c.drop(&c.erasing, &c.stale, func(name string) bool {
		if strings.HasPrefix(name, personalPart.file("")) || strings.HasPrefix(name, paidFile("")) ||
			name[0] == '.' {
			return false
		}
		state, _ := c.read(name) // a file that cannot be read is destroyed too
		return !isNoised(state)
	})
}

// drop sets two flags of c and destroys the matching files. Calling resume clears the first flag.
func (c *StrategyState) drop(
	active, stale *bool, matches func(name string) bool,
) (resume func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*active, *stale = true, true
	entries, err := os.ReadDir(c.dir)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	for _, e := range entries {
		if matches(e.Name()) {
			err = errors.Join(err, shred.File(filepath.Join(c.dir, e.Name())))
		}
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		*active = false
	}, err
}

// UnsettledKeys returns the attempts whose new strategy state has been neither committed nor
// discarded, sorted by job.
func (c *StrategyState) UnsettledKeys() (keys []*choirv1.RoundKey) {
	for _, k := range c.unsettled {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b *choirv1.RoundKey) int { return strings.Compare(a.Job, b.Job) })
	return keys
}

// Commit makes the strategy state from a job's latest attempt permanent, replacing the previous
// state. Call it once the round is known to include the node's update.
func (c *StrategyState) Commit(job string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	body, err := c.read(attemptFile(c.unsettled[job]))
	if err == nil && body != nil {
		err = c.write(jobFile(job), body)
	}
	if err != nil {
		return err
	}
	return c.Discard(job)
}

// Discard removes the uncommitted strategy state from a job's latest attempt. The previous state
// stays in use.
func (c *StrategyState) Discard(job string) error {
	k := c.unsettled[job]
	if k == nil {
		return nil
	}
	if err := os.Remove(filepath.Join(c.dir, attemptFile(k))); err != nil &&
		!errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("discard strategy state: %w", err)
	}
	delete(c.unsettled, job)
	return nil
}

func (c *StrategyState) write(name string, body []byte) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return fmt.Errorf("save strategy state: %w", err)
	}
	return c.file(name).Write(body)
}

// read returns the contents of a state file, or nil if the file does not exist. A damaged file is
// removed and treated as missing. If it held strategy state, the strategy starts from zero. If it
// held a cached noised update, the node computes that update again and spends privacy budget again.
func (c *StrategyState) read(name string) ([]byte, error) {
	body, _, err := c.file(name).Read()
	if errors.Is(err, seal.ErrSealed) && shred.File(c.file(name).Path) == nil {
		sealedfile.RecordRepair(filepath.Dir(c.dir), filepath.Join(filepath.Base(c.dir), name),
			"removed; the node's state for that job starts from scratch")
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read strategy state: %w; remove %s to start again without it", err,
			filepath.Join(c.dir, name))
	}
	return body, nil
}

func (c *StrategyState) file(name string) sealedfile.File {
	return sealedfile.File{Path: filepath.Join(c.dir, name), Box: c.box, Label: "carry|" + name}
}

// Unsettled returns the job's attempt whose new strategy state has been neither committed nor
// discarded, or nil if there is none.
func (c *StrategyState) Unsettled(job string) *choirv1.RoundKey { return c.unsettled[job] }

// DiscardAttempt is called when a coordinator rejects the update with header h. It removes the
// uncommitted strategy state that was saved with that update.
func (c *StrategyState) DiscardAttempt(h fedavg.Header) error {
	if k := c.unsettled[h.Job]; k.GetRound() != h.Round || k.GetAttempt() != h.Attempt {
		return nil
	}
	return c.Discard(h.Job)
}
