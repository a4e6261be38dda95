package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
)

const (
	// inventoryInterval is how often a coordinator checks that its disk has all live blobs. A blob
	// is live if it may still be needed; see liveBlobs.
	inventoryInterval = 5 * time.Second
	// initial backoff before retrying a blob that no peer had; doubles on each retry
	minRefetchDelay  = time.Second
	maxRefetchDelay  = 30 * time.Second // maximum backoff
	replicationGrace = 5 * time.Second  // time allowed for a new blob to be replicated here
)

// blobKeeper maintains this coordinator's blobs. It fetches missing blobs that are still needed
// ("live" blobs), periodically reads the stored blobs to detect damage, and deletes blobs that are
// no longer needed.
type blobKeeper struct {
	log         *slog.Logger
	now         func() time.Time
	replica     *cluster.Replica
	blobs       *blobs.Store
	freshness   *freshnessChecker
	warnMissing func(error) // logs a rate-limited warning that a live blob is unavailable
	inventory   *inventory
	obsolete    obsoleteBlobs
}

// inventory records which live blobs were on this coordinator's disk at the last scan.
type inventory struct {
	mu      sync.Mutex // guards the fields below
	scanned bool       // true after the first scan with an up-to-date Raft log
	present map[state.Digest]bool
	missing map[state.Digest]missingBlob
	wake    chan struct{} // capacity 1; signals that a blob has disappeared
}

// missingBlob describes a live blob that is not on this coordinator's disk.
type missingBlob struct {
	due time.Time // when the blob starts to count as missing; it may be in transit until then
	err error     // error of the last fetch; nil if no fetch was attempted
}

func newInventory() *inventory { return &inventory{wake: make(chan struct{}, 1)} }

// update records the result of a scan and returns the blobs to fetch now. A new blob gets a grace
// period. A blob that was present before, or that is missing at startup, is returned immediately.
func (k *inventory) update(live, missing []state.Digest, now time.Time) (due []state.Digest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	lacks := map[state.Digest]missingBlob{}
	for _, id := range missing {
		l, known := k.missing[id]
		if !known {
			l.due = now
			if k.scanned && !k.present[id] {
				l.due = now.Add(replicationGrace)
			}
		}
		lacks[id] = l
		if !now.Before(l.due) {
			due = append(due, id)
		}
	}
	k.present, k.missing = map[state.Digest]bool{}, lacks
	for _, id := range live {
		if _, lacked := lacks[id]; !lacked {
			k.present[id] = true
		}
	}
	return due
}

// fetched records the result of an attempt to fetch a blob.
func (k *inventory) fetched(id state.Digest, why error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if why == nil {
		delete(k.missing, id)
		k.present[id] = true
		return
	}
	l := k.missing[id]
	l.err = why
	k.missing[id] = l
}

func (k *inventory) finish(current bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.scanned = k.scanned || current
}

// missing returns all live blobs, and the subset that is not on this coordinator's disk.
func (u *blobKeeper) missing(s *state.State) (live, missing []state.Digest) {
	live = liveBlobs(s)
	for _, id := range live {
		if !u.blobs.Has(id) {
			missing = append(missing, id)
		}
	}
	return live, missing
}

// repair fetches the live blobs that are missing from this coordinator's disk. A blob may be
// missing because the coordinator is new, the disk lost it, or someone deleted it. repair starts
// once the Raft log is up to date, or after a timeout if there is no leader.
func (u *blobKeeper) repair(ctx context.Context) {
	select {
	case <-u.freshness.firstSet:
	case <-time.After(maxRefetchDelay):
	case <-ctx.Done():
	}
	wait := minRefetchDelay
	for ctx.Err() == nil {
		current, s := u.freshness.firstFreshState() != nil, u.replica.State()
		got, lacking := u.fetchMissing(ctx, s)
		u.inventory.finish(current && ctx.Err() == nil)
		switch {
		case lacking == 0:
			wait = inventoryInterval
		case got > 0 || wait == inventoryInterval:
			wait = minRefetchDelay
		default:
			wait = min(2*wait, maxRefetchDelay)
		}
		u.awaitNextScan(ctx, s, wait, current)
	}
}

// fetchMissing scans for missing blobs and fetches them. It returns the numbers of successful and
// failed fetches.
func (u *blobKeeper) fetchMissing(ctx context.Context, s *state.State) (got, lacking int) {
	live, missing := u.missing(s)
	for _, id := range u.inventory.update(live, missing, u.now()) {
		err := u.blobs.Repair(ctx, id)
		if ctx.Err() != nil {
			return got, lacking
		}
		u.inventory.fetched(id, err)
		if err != nil {
			lacking++
			u.warnMissing(fmt.Errorf("%s: %w", describeBlob(s, id), err))
		} else {
			got++
		}
	}
	if got > 0 {
		u.log.Info("fetched missing blobs from other coordinators", "count", got)
	}
	return got, lacking
}

// awaitNextScan waits until the next scan is due, a blob is found to have disappeared, or the set
// of peers changes.
func (u *blobKeeper) awaitNextScan(
	ctx context.Context, s *state.State, wait time.Duration, current bool,
) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	begun := u.freshness.firstSet
	if current {
		begun = nil
	}
	for {
		changed := u.replica.Changed()
		if now := u.replica.State(); now.Voters != s.Voters || now.Cluster != s.Cluster {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case <-u.inventory.wake:
			return
		case <-begun:
			return
		case <-changed:
		}
	}
}

// checkComplete returns an error if a blob that is still needed is missing from the disk. The lost
// file may have been the last copy, so the coordinator should not be restarted while this error
// lasts.
func (u *blobKeeper) checkComplete() error {
	_, missing := u.missing(u.replica.State())
	if len(missing) > 0 { // ignore blobs that have just become obsolete and been deleted
		live := liveBlobs(u.replica.State())
		missing = slices.DeleteFunc(missing,
			func(id state.Digest) bool { return !slices.Contains(live, id) })
	}
	u.inventory.mu.Lock()
	defer u.inventory.mu.Unlock()
	var lost []state.Digest
	for _, id := range missing {
		l, known := u.inventory.missing[id]
		if !known && u.inventory.present[id] {
			select {
			case u.inventory.wake <- struct{}{}:
			default:
			}
		}
		if known && !u.now().Before(l.due) || !known && (u.inventory.present[id] ||
			!u.inventory.scanned) {
			lost = append(lost, id)
		}
	}
	switch {
	case len(lost) > 0:
		return u.missingError(lost)
	case !u.inventory.scanned:
		return errors.New("this coordinator has not yet checked that it has every model")
	}
	return nil
}

// missingError returns an error that names one of the missing blobs and explains why it is missing.
// The caller must hold u.inventory.mu.
func (u *blobKeeper) missingError(lost []state.Digest) error {
	s, rank := u.replica.State(), map[state.Digest]int{}
	for _, releases := range s.Releases {
		for _, r := range releases {
			for _, v := range r.Variants {
				rank[v.Blob] = -1 // report releases first
			}
		}
	}
	slices.SortFunc(lost, func(a, b state.Digest) int {
		return cmp.Or(cmp.Compare(rank[a], rank[b]), bytes.Compare(a[:], b[:]))
	})
	first := lost[0]
	// prefer a blob whose fetch failed, because its error is more informative
	for _, id := range lost {
		if u.inventory.missing[id].err != nil {
			first = id
			break
		}
	}
	why := "the download is in progress"
	switch err := u.inventory.missing[first].err; {
	case errors.Is(err, blobs.ErrMissing):
		why = "no reachable coordinator has a copy"
	case err != nil:
		why = err.Error()
	}
	text := fmt.Sprintf("%s is missing on this coordinator: %s", describeBlob(s, first), why)
	if len(lost) > 1 {
		text += fmt.Sprintf("; other missing blobs: %d", len(lost)-1)
	}
	return errors.New(text)
}

// describeBlob describes the purpose of a live blob, for use in messages.
func describeBlob(s *state.State, id state.Digest) string {
	short := id.String()[:16]
	for model, rs := range s.Releases {
		for _, rel := range rs {
			for _, v := range rel.Variants {
				if v.Published && !rel.Deleted && v.Blob == id {
					return fmt.Sprintf("release %d of %s (%s, blob %s)", rel.Version, model, v.Name, short)
				}
			}
		}
	}
	for name, j := range s.Jobs {
		switch {
		case j.Model == id, j.Best.Model == id:
			return fmt.Sprintf("a model of job %s (blob %s)", name, short)
		case j.Statistics == id, j.Strategy == id, j.Shadow.Blob == id:
			return fmt.Sprintf("the training state of job %s (blob %s)", name, short)
		}
	}
	return "blob " + short + " of an unfinished job"
}
