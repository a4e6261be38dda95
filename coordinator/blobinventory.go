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
	// how often a coordinator looks for live blobs that are missing here
	inventoryInterval = 5 * time.Second
	// first pause before it asks again for a blob that nobody had; the pause doubles
	minRefetchDelay  = time.Second
	maxRefetchDelay  = 30 * time.Second // longest such pause
	replicationGrace = 5 * time.Second  // how long a new blob may take to arrive by itself
)

// blobKeeper looks after the blobs of this coordinator. It fetches live blobs that are missing
// here, reads the others now and then to find damage, and deletes what nothing needs.
type blobKeeper struct {
	log         *slog.Logger
	now         func() time.Time
	replica     *cluster.Replica
	blobs       *blobs.Store
	freshness   *freshnessChecker
	warnMissing func(error) // warns now and then that nobody has a live blob
	inventory   *inventory
	obsolete    obsoleteBlobs
}

// inventory is which live blobs were here at the last look.
type inventory struct {
	mu      sync.Mutex // guards the fields below
	scanned bool       // there was a look since the log was up to date
	present map[state.Digest]bool
	missing map[state.Digest]missingBlob
	wake    chan struct{} // holds one signal: a blob was found to be gone
}

// missingBlob is a live blob that is not here.
type missingBlob struct {
	due time.Time // from when it counts as missing; until then it may be on its way
	err error     // nil: nobody was asked yet
}

func newInventory() *inventory { return &inventory{wake: make(chan struct{}, 1)} }

// update notes the result of a look and returns the blobs to fetch now. A blob that was here
// before, or that a start does not find, is due at once.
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

// fetched notes how the attempt to get a blob ended.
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

// missing returns all live blobs, and those of them that are not here.
func (u *blobKeeper) missing(s *state.State) (live, missing []state.Digest) {
	live = liveBlobs(s)
	for _, id := range live {
		if !u.blobs.Has(id) {
			missing = append(missing, id)
		}
	}
	return live, missing
}

// repair fetches live blobs that are not here, because this coordinator is new, its disk lost them,
// or somebody deleted them. It starts when the log is up to date, or after a while without a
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

// fetchMissing fetches the blobs that a look finds missing. It counts those it got and those that
// nobody had.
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
		u.log.Info("missing live blobs were fetched", "count", got)
	}
	return got, lacking
}

// awaitNextScan waits until it is time to look again, a blob is found to be gone, or there are new
// peers to ask.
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

// checkComplete returns an error if a live blob is not here. This coordinator may then be the last
// that held it, and should not be restarted.
func (u *blobKeeper) checkComplete() error {
	_, missing := u.missing(u.replica.State())
	if len(missing) > 0 { // a blob that is not live any more may have been deleted meanwhile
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
		return errors.New("it is not known yet whether every model is here")
	}
	return nil
}

// missingError names one of the blobs that are not here, with the reason; u.inventory.mu is held.
func (u *blobKeeper) missingError(lost []state.Digest) error {
	s, rank := u.replica.State(), map[state.Digest]int{}
	for _, releases := range s.Releases {
		for _, r := range releases {
			for _, v := range r.Variants {
				rank[v.Blob] = -1 // a release matters most
			}
		}
	}
	slices.SortFunc(lost, func(a, b state.Digest) int {
		return cmp.Or(cmp.Compare(rank[a], rank[b]), bytes.Compare(a[:], b[:]))
	})
	first := lost[0]
	for _, id := range lost { // a blob that nobody has says more than one that was not asked for yet
		if u.inventory.missing[id].err != nil {
			first = id
			break
		}
	}
	why := "it is being fetched"
	switch err := u.inventory.missing[first].err; {
	case errors.Is(err, blobs.ErrMissing):
		why = "no coordinator that answers has it"
	case err != nil:
		why = err.Error()
	}
	text := fmt.Sprintf("%s is not here: %s", describeBlob(s, first), why)
	if len(lost) > 1 {
		text += fmt.Sprintf("; nor are %d more", len(lost)-1)
	}
	return errors.New(text)
}

// describeBlob says what a live blob is for.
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
			return fmt.Sprintf("what job %s needs to go on (blob %s)", name, short)
		}
	}
	return "blob " + short + " of a job under way"
}
