package coordinator

import (
	"context"
	"fmt"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
)

const (
	scrubInterval = 24 * time.Hour        // how often each live blob is read
	minScrubPause = 10 * time.Millisecond // after each blob, however small
)

// readTimes says which blobs are to be read again.
type readTimes map[state.Digest]time.Time // when each was read last

// due returns the live blobs that were not read for long. A blob that is new since the last call
// was just written, so it is not due. Blobs that are not live any more are forgotten.
func (r *readTimes) due(live []state.Digest, now time.Time) (out []state.Digest) {
	next := readTimes{}
	for _, id := range live {
		at, known := (*r)[id]
		if !known && *r != nil {
			at = now
		}
		if age := now.Sub(at); age >= scrubInterval || age < 0 { // also if the clock was set back
			out = append(out, id)
			at = now
		}
		next[id] = at
	}
	*r = next
	return out
}

// scrub reads each live blob after a start and then once a day, slowly. A blob that the disk has
// damaged is then fetched again while others have it.
func (u *blobKeeper) scrub(ctx context.Context) {
	select {
	case <-u.freshness.firstSet:
	case <-ctx.Done():
	}
	var read readTimes
	for ctx.Err() == nil {
		s := u.replica.State()
		for _, id := range read.due(liveBlobs(s), u.now()) {
			size, err := u.blobs.Inspect(id)
			if err != nil {
				if err := u.blobs.Repair(ctx, id); err != nil && ctx.Err() == nil {
					u.warnMissing(fmt.Errorf("%s: %w", describeBlob(s, id), err)) // repair goes on asking
				}
			}
			pause.For(ctx,
				max(minScrubPause, time.Duration(size)*time.Second/disk.ScrubRate))
			if ctx.Err() != nil {
				return
			}
		}
		pause.For(ctx, inventoryInterval)
	}
}

// damageLog is what was wrong on this disk since the coordinator started.
type damageLog struct {
	kind string // what is counted, for people

	mu    sync.Mutex // guards the fields below
	count int
	last  string // which one it was
	at    time.Time
}

func (d *damageLog) add(what string, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count, d.last, d.at = d.count+1, what, now
}

// total is how many were found damaged.
func (d *damageLog) total() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return float64(d.count)
}

// summary says what was found, or nothing.
func (d *damageLog) summary() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count == 0 {
		return ""
	}
	return fmt.Sprintf("%s that its disk has damaged since it started: %d, the last found at %s: "+
		"%s; look after the disk", d.kind, d.count, d.at.UTC().Format(time.DateTime), d.last)
}

// scrubRetry is the pause after damage that could not be repaired.
const scrubRetry = 10 * time.Minute

// scrubLog reads raft's log and snapshots once a day; a start has read them already. One damaged
// entry would keep this coordinator from starting, so it should be found while the others run.
func (c *Coordinator) scrubLog(ctx context.Context) {
	last := c.deps.Now()
	for ctx.Err() == nil {
		if now := c.deps.Now(); now.Sub(last) >= scrubInterval || now.Before(last) {
			last = now
			if err := c.replica.Scrub(ctx, c.logDamaged); err != nil && ctx.Err() == nil {
				c.deps.Log.Error("raft's log is damaged on this disk and could not be repaired; "+
					"do not stop this coordinator before another try", "error", err)
				last = now.Add(scrubRetry - scrubInterval)
			}
		}
		pause.For(ctx, inventoryInterval)
	}
}

// logDamaged logs and counts a damaged entry or snapshot.
func (c *Coordinator) logDamaged(what string) {
	c.deps.Log.Warn("raft's log is damaged on this disk; a new snapshot replaces the damaged part",
		"what", what)
	c.logDamage.add(what, c.deps.Now())
}
