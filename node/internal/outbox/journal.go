package outbox

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/rpc"
	"choir.example/internal/sealedfile"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// maxSent is the maximum number of updates in the journal.
const maxSent = 1000

const journalFile = "sent.log"

// Journal records the updates that left this machine, as JSON lines in a file that the node's owner
// can read. A line is written before the first byte of an update is sent. A crash may leave an
// incomplete last line, which is dropped.
type Journal struct {
	path   string
	noSync bool // skip fsync

	settling sync.Mutex // serialises settle, which both polls and masking sessions call

	mu   sync.Mutex // guards the fields below
	sent []Sent     // oldest first
	// file is nil if a write failed, such as on a full disk, and left the file incomplete. The next
	// write then rewrites the whole file.
	file  *os.File
	lines int // number of lines in file
}

func openJournal(dir string) (*Journal, error) {
	j, damaged, err := readJournal(dir)
	if err != nil {
		return nil, err
	}
	if damaged {
		sealedfile.RecordRepair(dir, journalFile, "damaged lines were dropped")
	}
	if err := j.rewrite(); !store.IsDiskFull(err) {
		return j, err
	}
	return j, nil // the disk is full; keep the old file
}

// readJournal reads the journal in dir. damaged is true if a complete line could not be parsed.
func readJournal(dir string) (j *Journal, damaged bool, _ error) {
	j = &Journal{path: filepath.Join(dir, journalFile)}
	b, err := os.ReadFile(j.path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return j, false, fmt.Errorf("read journal of updates: %w", err)
	}
	for line := range bytes.Lines(b) {
		var s Sent
		if json.Unmarshal(line, &s) == nil {
			j.add(s)
		} else if bytes.HasSuffix(line, []byte("\n")) {
			damaged = true
		}
	}
	return j, damaged, nil
}

// HasSentNoised reports whether the journal in a node's directory contains a noised update, which
// means that the node has spent privacy budget.
func HasSentNoised(dir string) bool {
	b, _ := os.ReadFile(filepath.Join(dir, journalFile)) // Open reports read errors
	return bytes.Contains(b, []byte(`"mechanism":"gaussian"`))
}

// rewrite writes a new file with one line for each entry.
func (j *Journal) rewrite() error {
	var kept []byte
	for _, s := range j.sent {
		kept = append(kept, s.line()...)
	}
	closed := j.closeFile() // Windows does not replace an open file
	if err := seal.WriteFile(j.path, kept); err != nil {
		return fmt.Errorf("write journal of updates: %w", err)
	}
	file, err := os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open journal of updates: %w", err)
	}
	j.file, j.lines = file, len(j.sent)
	return closed
}

// closeFile closes the file if it is open.
func (j *Journal) closeFile() error {
	if j.file == nil {
		return nil
	}
	file := j.file
	j.file = nil
	return file.Close()
}

// add replaces the entry of the same update, or appends a new one.
func (j *Journal) add(s Sent) {
	same := func(o Sent) bool {
		return o.Update == s.Update && o.Job == s.Job && o.Round == s.Round && o.Attempt == s.Attempt
	}
	if i := slices.IndexFunc(j.sent, same); i >= 0 {
		j.sent[i] = s
		return
	}
	j.sent = append(j.sent, s)
	if extra := len(j.sent) - maxSent; extra > 0 {
		j.sent = slices.Delete(j.sent, 0, extra)
	}
}

// write writes an entry to disk.
func (j *Journal) write(s Sent) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(s)
	if j.lines++; j.lines > 4*maxSent || j.file == nil {
		return j.rewrite()
	}
	_, err := j.file.Write(s.line())
	if err == nil && !j.noSync {
		err = j.file.Sync()
	}
	if err != nil {
		// Close the file so that the next write rewrites it, since it may end with a partial line.
		return fmt.Errorf("write journal of updates: %w", errors.Join(err, j.closeFile()))
	}
	return nil
}

// isComplete reports whether all entries have been written to the file.
func (j *Journal) isComplete() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.file != nil
}

// recordSending records an update before its first byte is sent. An update that is resent keeps its
// existing entry, even if it has already been counted.
func (j *Journal) recordSending(
	t *choirv1.Task, update [32]byte, envelope int, now time.Time, p Protection,
) error {
	s := Sent{
		Job: t.Key.Job, Round: t.Key.Round, Attempt: t.Key.Attempt, Kind: rpc.KindName(t.Kind),
		Time: now.UTC(), Bytes: envelope,
		Update: hex.EncodeToString(update[:]), Policy: mechanism.Plain, Clip: p.Clip,
		Mechanism: p.Noise, Outcome: OutcomePending,
	}
	if p.Question != "" {
		s.Kind, s.Question = KindQuery, p.Question
	}
	if p.Masked {
		s.Policy, s.Among, s.Threshold, s.Share = mechanism.Masked, p.Among, p.Threshold, p.Share
	}
	if old, ok := j.find(s.Job, s.Round, s.Attempt, s.Update); ok && old.Outcome != OutcomeRefused &&
		j.isComplete() {
		return nil
	}
	return j.write(s)
}

// recordAck records and returns the outcome of an update. A later refusal does not overwrite a
// recorded receipt, because coordinators reject every update for a round that ended long ago.
func (j *Journal) recordAck(h fedavg.Header, update [32]byte, a *Ack) (outcome string, _ error) {
	s, ok := j.find(h.Job, h.Round, h.Attempt, hex.EncodeToString(update[:]))
	open := s.Outcome == OutcomePending || s.Outcome == OutcomeRefused
	switch {
	case a.Receipt == nil:
		s.Outcome, s.Index, s.Reason = OutcomeRefused, a.Refusal.Index, a.Refusal.Reason
	case s.Policy == mechanism.Masked:
		s.Outcome, s.Index = OutcomeReceived, a.Receipt.Index
	default:
		s.Outcome, s.Index = OutcomeCounted, a.Receipt.Index
	}
	if !ok || !open { // the entry has been evicted, or already has a receipt
		return s.Outcome, nil
	}
	return s.Outcome, j.writeOutcome(s)
}

// writeOutcome writes an updated entry. A full disk is not an error: the outcome is then saved by
// the next successful write.
func (j *Journal) writeOutcome(s Sent) error {
	if err := j.write(s); !store.IsDiskFull(err) {
		return err
	}
	return nil
}

// settle records the final outcome of a masked update that already has a receipt, and reports
// whether the outcome changed. A later call may add a reason.
func (j *Journal) settle(key *choirv1.RoundKey, outcome, reason string) (changed bool, _ error) {
	j.settling.Lock()
	defer j.settling.Unlock()
	s, _ := j.last(key)
	if changed = s.Outcome == OutcomeReceived; !changed && (s.Outcome != outcome || reason == "") {
		return false, nil
	}
	s.Outcome, s.Reason = outcome, reason
	return changed, j.writeOutcome(s)
}

// maxReceived is the maximum number of masked updates whose outcome one poll requests.
const maxReceived = 32

// Received returns the most recent attempts in which the node's masked update has a receipt but no
// final outcome yet.
func (j *Journal) Received() (keys []*choirv1.RoundKey) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.sent) - 1; i >= 0 && len(keys) < maxReceived; i-- {
		if s := &j.sent[i]; s.Outcome == OutcomeReceived {
			keys = append(keys, &choirv1.RoundKey{Job: s.Job, Round: s.Round, Attempt: s.Attempt})
		}
	}
	return keys
}

// LatestMasked looks at the latest update of each job. It returns the attempts of those that are
// masked and have the given outcome. Older attempts are omitted because coordinators store only one
// decline per job, and a decline of an older attempt must not replace it.
func (j *Journal) LatestMasked(outcome string) (keys []*choirv1.RoundKey) {
	seen := map[string]bool{}
	for _, s := range slices.Backward(j.All()) {
		if !seen[s.Job] && s.Outcome == outcome && s.Policy == mechanism.Masked {
			keys = append(keys, &choirv1.RoundKey{Job: s.Job, Round: s.Round, Attempt: s.Attempt})
		}
		seen[s.Job] = true
	}
	return keys
}

// last returns the latest update of an attempt.
func (j *Journal) last(key *choirv1.RoundKey) (Sent, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.sent) - 1; i >= 0; i-- {
		if s := &j.sent[i]; s.Round == key.GetRound() && s.Attempt == key.GetAttempt() &&
			s.Job == key.GetJob() {
			return *s, true
		}
	}
	return Sent{}, false
}

// LastSent returns when the node last sent an update in a round. It returns false if the journal
// has no such entry.
func (j *Journal) LastSent(job string, round uint64) (time.Time, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range slices.Backward(j.sent) {
		if s.Job == job && s.Round == round {
			return s.Time, true
		}
	}
	return time.Time{}, false
}

// Has reports whether the node has started sending an update in an attempt.
func (j *Journal) Has(key *choirv1.RoundKey) bool {
	_, ok := j.last(key)
	return ok
}

func (j *Journal) find(job string, round uint64, attempt uint32, update string) (Sent, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	i := slices.IndexFunc(j.sent, func(s Sent) bool {
		return s.Update == update && s.Job == job && s.Round == round && s.Attempt == attempt
	})
	if i < 0 {
		return Sent{}, false
	}
	return j.sent[i], true
}

// Finished returns, for each job, the last attempt whose update has been acknowledged, oldest
// first. The founded argument is the federation's creation time. Updates sent before then are
// ignored, because they belong to a different federation.
func (j *Journal) Finished(founded time.Time) (keys []*choirv1.RoundKey) {
	for _, s := range j.All() {
		if s.Outcome != OutcomePending && s.Time.After(founded) {
			keys = Finish(keys, &choirv1.RoundKey{Job: s.Job, Round: s.Round, Attempt: s.Attempt})
		}
	}
	return keys
}

// All returns the sent updates, oldest first.
func (j *Journal) All() []Sent {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.sent)
}

func (j *Journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.closeFile()
}

// PlainJobs returns the job of each update that was sent without noise.
func (j *Journal) PlainJobs() (jobs []string) {
	for _, s := range j.All() {
		if s.Mechanism == "none" {
			jobs = append(jobs, s.Job)
		}
	}
	return jobs
}

// maxFinished is the maximum number of finished attempts, one per job, that a poll reports.
const maxFinished = 64

// Finish appends key to a list of finished attempts, replacing any earlier attempt of the same job,
// and returns the list. It drops the oldest entries beyond maxFinished.
func Finish(finished []*choirv1.RoundKey, key *choirv1.RoundKey) []*choirv1.RoundKey {
	finished = slices.DeleteFunc(finished,
		func(k *choirv1.RoundKey) bool { return k.GetJob() == key.GetJob() })
	return append(finished[max(0, len(finished)-maxFinished+1):], key)
}
