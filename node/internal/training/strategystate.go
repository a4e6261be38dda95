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
// SCAFFOLD's control variate c_i. Each job has one encrypted file. The new state from an update is
// first saved as unsettled state, in a separate file named after the attempt. It replaces the old
// state only if the attempt closes with the update counted.
type StrategyState struct {
	dir string
	box *seal.Box
	// unsettled maps each job to the attempt whose new state has not been committed or discarded
	// yet.
	unsettled map[string]*choirv1.RoundKey

	mu      sync.Mutex // held while state is written or dropped; guards the fields below
	erasing bool       // true from DropAll until its resume function is called
	stale   bool       // the current task may have read rows that have since been erased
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
		if strings.HasPrefix(e.Name(), ".") { // an incomplete file left by a crash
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

// attemptOfFile parses the attempt from the name of an unsettled state file. It returns nil for
// other files.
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

// runPrefix marks the saved state of one run of a recurring job. It follows the prefix from
// guard.statePrefix. Coordinators reset their part of the strategy state for each planned run, so
// the node's state from another run would not match.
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

// savePending saves new state from an attempt's update until the attempt is settled.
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

// BeginTask must be called before a task reads rows, so that state derived from erased rows is not
// saved.
func (c *StrategyState) BeginTask() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stale = c.erasing
}

// DropAll destroys the strategy state of all jobs before rows are erased. Strategies then start
// from zero. Tasks that start before resume is called save no state.
//
// The state and cached updates of private jobs are kept: they are noised, and dropping them would
// reveal whether a customer had rows. Personal tensors are also kept, because they are part of a
// model.
func (c *StrategyState) DropAll() (resume func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.erasing, c.stale = true, true
	entries, err := os.ReadDir(c.dir)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	for _, e := range entries {
		if name := e.Name(); !strings.HasPrefix(name, personalFile("")) &&
			!strings.HasPrefix(name, paidFile("")) && name[0] != '.' {
			if state, _ := c.read(name); !isNoised(state) { // unreadable files are destroyed too
				err = errors.Join(err, shred.File(filepath.Join(c.dir, name)))
			}
		}
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.erasing = false
	}, err
}

// UnsettledKeys returns the attempts with unsettled state, sorted by job.
func (c *StrategyState) UnsettledKeys() (keys []*choirv1.RoundKey) {
	for _, k := range c.unsettled {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b *choirv1.RoundKey) int { return strings.Compare(a.Job, b.Job) })
	return keys
}

// Commit replaces a job's state with its unsettled state.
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

// Discard removes a job's unsettled state.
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

// read returns the contents of a file, or nil if it does not exist. A damaged file is removed. The
// strategy then starts from zero, and a lost noised update is recomputed and charged to the privacy
// budget again.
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

// Unsettled returns the attempt that produced a job's unsettled state, or nil if there is none.
func (c *StrategyState) Unsettled(job string) *choirv1.RoundKey { return c.unsettled[job] }

// DiscardAttempt removes the unsettled state of a rejected update.
func (c *StrategyState) DiscardAttempt(h fedavg.Header) error {
	if k := c.unsettled[h.Job]; k.GetRound() != h.Round || k.GetAttempt() != h.Attempt {
		return nil
	}
	return c.Discard(h.Job)
}
