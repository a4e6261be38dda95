package worker

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxDeclined is the maximum number of declined tasks that the node's status lists.
const MaxDeclined = 100

// Progress tracks the node's current activity and its declined tasks. The zero value is ready to
// use. It is safe for concurrent use.
type Progress struct {
	mu       sync.Mutex // guards the fields below
	activity string
	stage    choirv1.Stage
	// The `computing` field is the stage to report while the task is neither downloading nor
	// uploading.
	computing   choirv1.Stage
	done, total uint64 // progress of the current transfer, in bytes
	// total size in bytes of the downloads that the current task has finished
	fetched  uint64
	declined []Declined
}

func (p *Progress) begin(t training.Task) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.activity = fmt.Sprintf("round %d of job %s, attempt %d: %s", t.Key.GetRound(), t.Key.GetJob(),
		t.Key.GetAttempt(), rpc.KindName(t.Kind))
	p.computing = t.Spec.Stage()
	p.stage, p.done, p.total, p.fetched = p.computing, 0, 0, 0
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.activity = ""
	}
}

func (p *Progress) decline(key *choirv1.RoundKey, now time.Time, why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := Declined{key.GetJob(), key.GetRound(), key.GetAttempt(), now.UTC(), why.Error()}
	p.declined = append(p.declined[max(0, len(p.declined)-MaxDeclined+1):], d)
}

// tracker returns a function that records the progress of a transfer.
func (p *Progress) tracker(stage choirv1.Stage) func(done, total uint64) {
	return func(done, total uint64) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stage, p.done, p.total = stage, done, total
	}
}

// Downloading records the progress of a download in bytes.
func (p *Progress) Downloading(done, total uint64) {
	p.tracker(choirv1.Stage_STAGE_DOWNLOADING)(done, total)
}

// Computing records that a download or upload has ended and that the task is computing again.
func (p *Progress) Computing() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stage == choirv1.Stage_STAGE_DOWNLOADING {
		p.fetched += p.done
	}
	p.stage, p.done, p.total = p.computing, 0, 0
}

// Of returns the current task's progress, to be reported to the coordinators. It does not include
// the number of training steps, which would reveal the number of rows. Downloaded bytes are added
// up over all of the task's downloads, so that many small downloads do not look like a single
// stalled one.
func (p *Progress) Of(key *choirv1.RoundKey) *choirv1.Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := uint64(0)
	if p.stage == choirv1.Stage_STAGE_DOWNLOADING {
		before = p.fetched
	}
	return &choirv1.Progress{Key: key, Stage: p.stage, Done: before + p.done, Total: before + p.total}
}

// Status returns a description of the current task and the declined tasks, for the node owner.
func (p *Progress) Status() (doing string, declined []Declined) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if doing = p.activity; doing != "" && p.total > 0 {
		verb := "downloaded"
		if p.stage == choirv1.Stage_STAGE_UPLOADING {
			verb = "uploaded"
		}
		doing += fmt.Sprintf(", %d of %d bytes %s", p.done, p.total, verb)
	}
	return doing, slices.Clone(p.declined)
}

// Declined records a task that the node declined.
type Declined struct {
	Job     string    `json:"job"`     // name of the job
	Round   uint64    `json:"round"`   // round number
	Attempt uint32    `json:"attempt"` // attempt number within the round
	Time    time.Time `json:"time"`    // when it was declined, on the node's clock
	Reason  string    `json:"reason"`  // full reason, shown only to the node owner
}
