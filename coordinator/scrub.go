package coordinator

import (
	"context"
	"fmt"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
)

const (
	scrubInterval = 24 * time.Hour        // how often each blob that is in use is verified
	minScrubPause = 10 * time.Millisecond // minimum pause between verifying one blob and the next
)

// readTimes tracks which blobs are due to be verified again.
type readTimes map[state.Digest]time.Time // time of each blob's last verification

// due returns the blobs that are due for verification, out of those in use (live). A blob is due if
// it was last verified at least scrubInterval ago. On the first call, all blobs are due. A blob
// that first appears in a later call has just been written, so it is treated as verified. Blobs
// that are no longer in use are forgotten.
func (r *readTimes) due(live []state.Digest, now time.Time) (out []state.Digest) {
	next := readTimes{}
	for _, id := range live {
		at, known := (*r)[id]
		if !known && *r != nil {
			at = now
		}
		// The age is negative if the clock was set back. The true age is then unknown, so verify
		// the blob.
		if age := now.Sub(at); age >= scrubInterval || age < 0 {
			out = append(out, id)
			at = now
		}
		next[id] = at
	}
	*r = next
	return out
}

// scrub verifies each blob that is in use, at startup and then once a day, at a limited rate. A
// damaged blob can then be fetched again while other coordinators still have a copy.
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
					// Only log the failure. A separate background loop tries again to fetch missing
					// blobs.
					u.warnMissing(fmt.Errorf("%s: %w", describeBlob(s, id), err))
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

// damageLog records the damage found on this coordinator's disk since startup.
type damageLog struct {
	kind string // plural name of the damaged items, for messages

	mu    sync.Mutex // guards the fields below
	count int
	last  string // description of the last damaged item
	at    time.Time
}

func (d *damageLog) add(what string, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count, d.last, d.at = d.count+1, what, now
}

// total returns the number of damaged items found.
func (d *damageLog) total() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return float64(d.count)
}

// summary describes the damage found. It returns "" if there was none.
func (d *damageLog) summary() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count == 0 {
		return ""
	}
	return fmt.Sprintf("damaged %s found on disk since startup: %d, most recently at %s: %s; check "+
		"the disk", d.kind, d.count, d.at.UTC().Format(time.DateTime), d.last)
}

// scrubRetry is the retry delay after a failed repair of the Raft log.
const scrubRetry = 10 * time.Minute

// scrubLog checks the Raft log and snapshots on disk for corruption once a day. A single damaged
// entry would prevent this coordinator from restarting. Damage should therefore be repaired early,
// while the other coordinators are running. scrubLog does not check at startup, because the
// coordinator reads these files then anyway.
func (c *Coordinator) scrubLog(ctx context.Context) {
	last := c.deps.Now()
	for ctx.Err() == nil {
		if now := c.deps.Now(); now.Sub(last) >= scrubInterval || now.Before(last) {
			last = now
			if err := c.replica.Scrub(ctx, c.logDamaged); err != nil && ctx.Err() == nil {
				c.deps.Log.Error("the Raft log on this disk is damaged and could not be repaired; do not "+
					"stop this coordinator until the repair has been retried", "error", err)
				last = now.Add(scrubRetry - scrubInterval)
			}
		}
		pause.For(ctx, inventoryInterval)
	}
}

// logDamaged logs and counts a damaged entry or snapshot.
func (c *Coordinator) logDamaged(what string) {
	c.deps.Log.Warn("the Raft log on this disk is damaged; replacing the damaged part with a new "+
		"snapshot",
		"what", what)
	c.logDamage.add(what, c.deps.Now())
}
