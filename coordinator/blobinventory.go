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
	"choir.example/internal/state"
)

const (
	// inventoryInterval is how often a coordinator checks that its disk has every blob that may
	// still be needed (see liveBlobs).
	inventoryInterval = 5 * time.Second
	// If a missing blob cannot be fetched from any peer, the fetch is retried with exponential
	// backoff. The delay starts at minRefetchDelay and doubles up to maxRefetchDelay.
	minRefetchDelay = time.Second
	maxRefetchDelay = 30 * time.Second
	// replicationGrace is how long this coordinator waits for a peer to send a new blob, before it
	// treats the blob as missing and fetches it.
	replicationGrace = 5 * time.Second
)

// blobKeeper maintains this coordinator's blobs. It fetches missing blobs that are still needed
// ("live" blobs), periodically reads the stored blobs to detect damage, and deletes blobs that are
// no longer needed.
type blobKeeper struct {
	log       *slog.Logger
	now       func() time.Time
	replica   *cluster.Replica
	blobs     *blobs.Store
	freshness *freshnessChecker
	// warnMissing logs a rate-limited warning that a required blob could not be fetched.
	warnMissing func(error)
	inventory   *inventory
	obsolete    obsoleteBlobs
}

// inventory records the result of the last disk scan: which of the required blobs this coordinator
// has, and which are missing.
type inventory struct {
	mu sync.Mutex // guards the fields below
	// `scanned` is true once the disk has been scanned while the coordinator's replicated state was
	// up to date. Before that, the list of required blobs may be outdated.
	scanned bool
	present map[state.Digest]bool
	missing map[state.Digest]missingBlob
	// wake triggers an early scan when a blob is found to have disappeared from the disk. It has a
	// capacity of 1.
	wake chan struct{}
}

// missingBlob describes a blob that is still needed but is not on this coordinator's disk.
type missingBlob struct {
	// `due` is the time at which the coordinator starts to fetch the blob and to report it as
	// missing. Before that time, a peer may still be sending the blob.
	due time.Time
	err error // error of the last fetch; nil if no fetch was attempted
}

func newInventory() *inventory { return &inventory{wake: make(chan struct{}, 1)} }

// update records the result of a disk scan and returns the missing blobs that should be fetched
// now. A newly created blob is returned only after replicationGrace, because a peer may still be
// sending it. There is no such delay for a blob that has disappeared from the disk or was already
// missing at startup.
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

// missing returns two lists of blobs. The first has all blobs that are still needed. The second has
// the needed blobs that are not on this coordinator's disk.
func (u *blobKeeper) missing(s *state.State) (live, missing []state.Digest) {
	live = liveBlobs(s)
	for _, id := range live {
		if !u.blobs.Has(id) {
			missing = append(missing, id)
		}
	}
	return live, missing
}

// repair runs in the background and fetches required blobs that are missing from this coordinator's
// disk. A blob may be missing because the coordinator is new, the disk lost it, or someone deleted
// it. The first scan starts once the Raft log is up to date, or after a timeout if there is no
// leader.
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

// checkComplete returns an error if a required blob is missing from this coordinator's disk. The
// error makes the readiness check fail. Operators should not restart the coordinator while the
// error lasts, because the lost file may have been the only copy on any disk.
func (u *blobKeeper) checkComplete() error {
	_, missing := u.missing(u.replica.State())
	// Garbage collection may have deleted a blob during the scan. Read the state again, and ignore
	// blobs that are no longer needed.
	if len(missing) > 0 {
		live := map[state.Digest]bool{}
		for _, id := range liveBlobs(u.replica.State()) {
			live[id] = true
		}
		missing = slices.DeleteFunc(missing, func(id state.Digest) bool { return !live[id] })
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
				// Put the blobs of releases at the front, so that the error is more likely to name
				// a release.
				rank[v.Blob] = -1
			}
		}
	}
	slices.SortFunc(lost, func(a, b state.Digest) int {
		return cmp.Or(cmp.Compare(rank[a], rank[b]), bytes.Compare(a[:], b[:]))
	})
	first := lost[0]
	// The error names only one of the missing blobs. Prefer a blob that could not be fetched,
	// because the fetch error explains why it is still missing.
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

// describeBlob returns a description of a required blob for use in messages, such as "a model of
// job X".
func describeBlob(s *state.State, id state.Digest) string {
	short := id.String()[:16]
	for model, rs := range s.Releases {
		for _, rel := range rs {
			for _, v := range rel.Variants {
				if v.Kept() && !rel.Deleted && v.Blob == id {
					return fmt.Sprintf("release %d of %s (%s, blob %s)", rel.Version, model, v.Name, short)
				}
			}
		}
	}
	for name, j := range s.Jobs {
		switch {
		case j.Model == id, j.Best.Model == id:
			return fmt.Sprintf("a model of job %s (blob %s)", name, short)
		case j.Statistics == id, j.Strategy == id, slices.Contains(j.Shadow.Blobs(), id):
			return fmt.Sprintf("the training state of job %s (blob %s)", name, short)
		}
	}
	return "blob " + short + " of an unfinished job"
}
