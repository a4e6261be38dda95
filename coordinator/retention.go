package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	sweepInterval = 5 * time.Second // how often a coordinator scans for unused blobs
	// obsoleteBlobGrace is how long a blob must have been unused before it is deleted. The delay is
	// needed because a Raft command that is not yet committed may still refer to the blob. A commit
	// takes at most cluster.CommitTimeout.
	obsoleteBlobGrace = cluster.CommitTimeout + 15*time.Second
	// orphanBlobAge is the age at which a blob that no log entry references is deleted. A younger
	// blob may belong to a release that is still being evaluated.
	orphanBlobAge = time.Hour
)

// obsoleteBlobs tracks the blobs that are waiting to be deleted, such as those of finished rounds.
// It records when each blob stopped being needed.
type obsoleteBlobs struct {
	mu    sync.Mutex // guards the fields below
	since map[state.Digest]time.Time
	held  map[state.Digest]int // number of running backups that need each blob
}

// hold prevents the deletion of the given blobs until the returned function is called.
func (p *obsoleteBlobs) hold(ids []state.Digest) (release func()) {
	count := func(by int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, id := range ids {
			if p.held[id] += by; p.held[id] == 0 {
				delete(p.held, id)
			}
		}
	}
	p.mu.Lock()
	if p.held == nil {
		p.held = map[state.Digest]int{}
	}
	p.mu.Unlock()
	count(1)
	return func() { count(-1) }
}

func (p *obsoleteBlobs) isHeld(id state.Digest) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held[id] > 0
}

func (p *obsoleteBlobs) add(now time.Time, ids ...state.Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since == nil {
		p.since = map[state.Digest]time.Time{}
	}
	for _, id := range ids {
		if _, known := p.since[id]; !known {
			p.since[id] = now
		}
	}
}

// forget stops tracking a blob that was deleted or is needed again.
func (p *obsoleteBlobs) forget(id state.Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.since, id)
}

func (p *obsoleteBlobs) isExpired(id state.Digest, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, known := p.since[id]
	return known && now.Sub(since) >= obsoleteBlobGrace
}

// collectGarbage periodically deletes unused blobs: the models, batches and strategy state of past
// rounds, the files of deleted jobs and releases, and blobs that no log entry has ever referenced.
func (u *blobKeeper) collectGarbage(ctx context.Context) {
	lastReported := ""
	for ctx.Err() == nil {
		began := time.Now()
		legacyJob, err := u.sweepBlobs(u.now())
		if err != nil && !errors.Is(err, disk.ErrKilled) {
			u.log.Warn("cannot delete unused blobs", "error", err)
		}
		if legacyJob != lastReported && legacyJob != "" {
			u.log.Info("old models are not being deleted, because a job from an older version of choir is "+
				"set to keep all models",
				"job", legacyJob, "cure", "choir job keep "+legacyJob+" --models 8")
		}
		lastReported = legacyJob
		// Pause for 50 times as long as the scan took, but at least for sweepInterval. This limits
		// the load if the directory has many files.
		pause.For(ctx, max(sweepInterval, 50*time.Since(began)))
	}
}

// sweepBlobs deletes blobs that have been unused for long enough.
//
// A job from an older version of choir may be configured to keep all its files, but those files
// cannot all be identified. If such a job exists, sweepBlobs returns the job's name. It then
// deletes only two kinds of blob: recalled models, and the customer IDs of erasure orders.
func (u *blobKeeper) sweepBlobs(now time.Time) (legacyJob string, err error) {
	u.blobs.ForgetOlder(obsoleteBlobGrace)
	caughtUp := u.freshness.firstFreshState() != nil
	s := u.replica.State()
	if err := errors.Join(u.shredSecrets(s, now), u.removeRecalled(s)); err != nil {
		return "", err
	}
	// Until this coordinator has caught up after startup, which needs a majority, its state may be
	// incomplete. Blobs that are in use might then look unused.
	if !caughtUp {
		return "", nil
	}
	needed, legacyJob := neededBlobs(s)
	if legacyJob != "" {
		return legacyJob, nil
	}
	for _, j := range s.Jobs {
		for _, r := range j.Rounds {
			if !needed[r.Next] && !r.Next.IsZero() {
				u.obsolete.add(now, r.Next)
			}
		}
	}
	// File timestamps use real time, but u.now may be a simulated clock that runs ahead of real
	// time. Measure how far ahead it is, and subtract that amount from the age of each file.
	ahead := time.Until(u.now())
	err = u.blobs.Each(func(id state.Digest, written time.Time) error {
		// Never delete a blob that was stored recently, even if it is marked as obsolete. A job
		// that trains from scratch can produce exactly the same blob as an earlier round, and the
		// log entry that refers to it may not be committed yet.
		switch recent := u.blobs.StoredWithin(id, obsoleteBlobGrace); {
		case needed[id]:
			u.obsolete.forget(id)
		case recent, u.obsolete.isHeld(id):
		case u.obsolete.isExpired(id, now), now.Sub(written)-ahead > orphanBlobAge:
			return u.blobs.Remove(id)
		}
		return nil
	})
	return "", err
}

// shredSecrets overwrites and deletes the blobs that hold the customer IDs of erasure orders, once
// all nodes have confirmed the order.
func (u *blobKeeper) shredSecrets(s *state.State, now time.Time) (failed error) {
	needed := s.OrderSecrets()
	for _, o := range s.Orders {
		id := state.Digest(o.Order.Secret)
		if id.IsZero() || slices.Contains(needed, id) {
			continue
		}
		u.obsolete.add(now, id)
		if u.obsolete.isExpired(id, now) && !u.obsolete.isHeld(id) && u.blobs.Has(id) {
			failed = errors.Join(failed,
				u.blobs.Write(func() error { return disk.Shred(u.blobs.Path(id)) }))
		}
	}
	return failed
}

// removeRecalled deletes recalled models. They can never be needed again, so they are deleted
// immediately, regardless of the jobs' retention settings.
func (u *blobKeeper) removeRecalled(s *state.State) (failed error) {
	for id := range s.Orders.RecalledBlobs() {
		if u.blobs.Has(id) && !u.obsolete.isHeld(id) {
			failed = errors.Join(failed, u.blobs.Remove(id))
			u.blobs.DropCache()
		}
	}
	return failed
}

// neededBlobs returns the blobs that must not be deleted. These are the blobs that liveBlobs and
// idleBlobs return, and the past models that each job is configured to keep.
//
// A job from an older version of choir may be configured to keep all its files. If such a job
// exists, neededBlobs returns only that job's name.
func neededBlobs(s *state.State) (needed map[state.Digest]bool, legacyJob string) {
	needed = map[state.Digest]bool{}
	for _, j := range s.Jobs {
		for _, id := range idleBlobs(j) {
			needed[id] = true
		}
	}
	for _, id := range liveBlobs(s) {
		needed[id] = true
	}
	for _, j := range s.Jobs {
		if j.Keep == 0 {
			return nil, j.Name
		}
		for _, r := range j.Kept() {
			needed[r.Next] = true
		}
	}
	return needed, ""
}

// idleBlobs returns the blobs of a job that should be kept but are allowed to be missing, unlike
// those in liveBlobs. There are three kinds:
//
//   - The job's public datasets and evaluated variants. The job needs them if it is resumed,
//     approved or continued, but older versions of choir may already have deleted them.
//   - Patches that update the nodes' approximate copy of the model (the shadow model). If a patch
//     is missing, a node downloads the whole shadow model instead.
//   - The next round's tile plan. If it is missing, that round is not compressed.
func idleBlobs(j *state.Job) (ids []state.Digest) {
	ids = j.Shadow.Blobs()
	if !j.Tiles.IsZero() {
		ids = append(ids, j.Tiles)
	}
	for _, spec := range j.Specs() {
		ids = append(ids, publicSets(spec)...)
	}
	if r := j.Current(); r != nil && r.Phase == state.PhaseClosed && j.State != state.JobFinished {
		ids = append(ids, r.Candidates...)
	}
	return ids
}

// publicSets returns the blobs that hold a job's public datasets.
func publicSets(spec *choirv1.JobSpec) (ids []state.Digest) {
	for _, id := range [][]byte{spec.Validation, spec.Public} {
		if len(id) == len(state.Digest{}) {
			ids = append(ids, state.Digest(id))
		}
	}
	return ids
}
