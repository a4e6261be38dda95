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
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/rpc"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// maxSent is the maximum number of updates that the Journal keeps. Older ones are dropped.
const maxSent = 1000

const journalFile = "sent.log"

// Journal records the updates that left this machine, as JSON lines in a file that the node's owner
// can read. A line is written before the first byte of an update is sent. A crash may leave an
// incomplete last line, which is dropped.
type Journal struct {
	path   string
	noSync bool // skip fsync

	// settling serialises calls to the settle method, which come from both the polling goroutine
	// and secure aggregation sessions.
	settling sync.Mutex

	mu   sync.Mutex // guards the fields below
	sent []Sent     // oldest first
	// file is nil if a write failed, such as on a full disk, and left the file incomplete. The next
	// write then rewrites the whole file.
	file  *os.File
	lines int // number of lines in the journal file
}

func openJournal(dir string) (*Journal, error) {
	j, damaged, err := readJournal(dir)
	if err != nil {
		return nil, err
	}
	if damaged {
		sealedfile.RecordRepair(dir, journalFile, "damaged lines were dropped")
	}
	if err := j.rewrite(); !diskspace.IsFull(err) {
		return j, err
	}
	// The disk is too full to rewrite the journal. Continue with the old file; the next write tries
	// again.
	return j, nil
}

// readJournal reads the journal in dir. It also reports whether the journal is damaged, meaning
// that a complete line could not be parsed.
func readJournal(dir string) (j *Journal, damaged bool, _ error) {
	j = &Journal{path: filepath.Join(dir, journalFile)}
	b, err := os.ReadFile(j.path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return j, false, fmt.Errorf("read journal of updates: %w", err)
	}
	for line := range bytes.Lines(b) {
		var s Sent
		if json.Unmarshal(line, &s) == nil {
			// Versions 1 to 4 recorded unknown outcomes as refused or uncounted.
			excluded := s.Outcome == OutcomeRefused || s.Outcome == OutcomeUncounted
			if excluded && refusalOutcome(s.Reason) == OutcomeUnknown {
				s.Outcome = OutcomeUnknown
			}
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
	// A read error can be ignored here, because Open reports it when the node starts.
	b, _ := os.ReadFile(filepath.Join(dir, journalFile))
	return bytes.Contains(b, []byte(`"mechanism":"gaussian"`)) ||
		bytes.Contains(b, []byte(`"mechanism":"central-gaussian"`))
}

// rewrite writes a new file with one line for each entry.
func (j *Journal) rewrite() error {
	var kept []byte
	for _, s := range j.sent {
		kept = append(kept, s.line()...)
	}
	// Close the file first, because Windows cannot replace a file that is open.
	closed := j.closeFile()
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

// add stores s in the in-memory list of sent updates. If the list already has an entry for the same
// update, s replaces it.
func (j *Journal) add(s Sent) {
	if i := j.index(s.Job, s.Round, s.Attempt, s.Update); i >= 0 {
		j.sent[i] = s
		return
	}
	j.sent = append(j.sent, s)
	if extra := len(j.sent) - maxSent; extra > 0 {
		j.sent = j.sent[extra:]
	}
}

// write writes an entry to disk. It does not sync the final outcome of a masked update: if that line
// is lost, the node requests the outcome again; see Received.
func (j *Journal) write(s Sent) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	old := j.index(s.Job, s.Round, s.Attempt, s.Update)
	settles := old >= 0 && j.sent[old].Outcome == OutcomeReceived
	j.add(s)
	if j.lines++; j.lines > 4*maxSent || j.file == nil {
		return j.rewrite()
	}
	_, err := j.file.Write(s.line())
	if err == nil && !j.noSync && !settles {
		err = j.file.Sync()
	}
	if err != nil {
		// The failed write may have left a partial line. Close the file, which makes the next call
		// rewrite the whole journal.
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

// recordSending adds an update to the journal. Call it before the first byte is sent. If the update
// is being resent, its existing entry is kept, so a recorded receipt is not overwritten.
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
	if old, ok := j.find(s.Job, s.Round, s.Attempt, s.Update); ok && !old.hasRefusal() &&
		j.isComplete() {
		return nil
	}
	return j.write(s)
}

// recordAck saves a coordinator's receipt or refusal for an update in the journal, and returns the
// corresponding outcome. A refusal never overwrites an earlier receipt. This matters because
// coordinators reject any update that is resent long after its round, even one that they originally
// accepted.
func (j *Journal) recordAck(h fedavg.Header, update [32]byte, a *Ack) (outcome string, _ error) {
	s, ok := j.find(h.Job, h.Round, h.Attempt, hex.EncodeToString(update[:]))
	open := s.Outcome == OutcomePending || s.hasRefusal()
	switch {
	case a.Receipt == nil:
		s.Outcome, s.Index, s.Reason = refusalOutcome(a.Refusal.Reason), a.Refusal.Index, a.Refusal.Reason
	case s.Policy == mechanism.Masked:
		s.Outcome, s.Index = OutcomeReceived, a.Receipt.Index
	default:
		s.Outcome, s.Index = OutcomeCounted, a.Receipt.Index
	}
	// There is nothing to save if the update is too old to be in the journal, or if its receipt is
	// already recorded.
	if !ok || !open {
		return s.Outcome, nil
	}
	return s.Outcome, j.writeOutcome(s)
}

// writeOutcome saves a journal entry whose outcome has changed. It ignores a disk-full error,
// because the entry stays in memory and the next successful write saves it.
func (j *Journal) writeOutcome(s Sent) error {
	if err := j.write(s); !diskspace.IsFull(err) {
		return err
	}
	return nil
}

// settle records a masked update's outcome, which is whether the update was included in its round's
// sum. It reports whether the recorded outcome changed. It ignores an update that has no receipt
// yet. Calling settle again with the same outcome can add a reason.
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

// maxReceived limits the number of masked updates whose final outcome the node requests in one
// poll.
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

// LatestMasked returns the attempt of each job's latest update, if that update is masked and has
// the given outcome. The node uses the result to tell the coordinators which attempts it declines.
//
// Older attempts are omitted because the coordinators remember only one declined attempt per job.
// An older attempt would overwrite the latest.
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

// index returns the position of an update in j.sent, or -1. It starts with the newest entry.
func (j *Journal) index(job string, round uint64, attempt uint32, update string) int {
	for i := len(j.sent) - 1; i >= 0; i-- {
		s := &j.sent[i]
		if s.Round == round && s.Attempt == attempt && s.Job == job && s.Update == update {
			return i
		}
	}
	return -1
}

func (j *Journal) find(job string, round uint64, attempt uint32, update string) (Sent, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	i := j.index(job, round, attempt, update)
	if i < 0 {
		return Sent{}, false
	}
	return j.sent[i], true
}

// Finished returns the last finished attempt of each job, oldest first. An attempt is finished once
// the node's update has got a receipt or a refusal. Updates sent before the federation was created
// (`founded`) are ignored, because they belong to a different federation.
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

// PlainJobs returns the job name of each update that was sent without differential privacy noise. A
// name can appear more than once.
func (j *Journal) PlainJobs() (jobs []string) {
	for _, s := range j.All() {
		if s.Mechanism == "none" {
			jobs = append(jobs, s.Job)
		}
	}
	return jobs
}

// maxFinished limits the list of finished attempts that the node sends with a poll. The list has
// one attempt per job.
const maxFinished = 64

// Finish appends key to a list of finished attempts, replacing any earlier attempt of the same job,
// and returns the list. It drops the oldest entries beyond maxFinished.
func Finish(finished []*choirv1.RoundKey, key *choirv1.RoundKey) []*choirv1.RoundKey {
	finished = slices.DeleteFunc(finished,
		func(k *choirv1.RoundKey) bool { return k.GetJob() == key.GetJob() })
	return append(finished[max(0, len(finished)-maxFinished+1):], key)
}
