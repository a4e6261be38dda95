package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	sweepInterval = 5 * time.Second // how often a coordinator scans for unused blobs
	// obsoleteBlobGrace is how long a blob must be unused before it is deleted. The delay is needed
	// because a pending command may reference the same content again. A command is pending for at
	// most cluster.CommitTimeout.
	obsoleteBlobGrace = cluster.CommitTimeout + 15*time.Second
	// orphanBlobAge is the age at which a blob that no log entry references is deleted. A younger
	// blob may belong to a release that is still being evaluated.
	orphanBlobAge = time.Hour
)

// obsoleteBlobs tracks blobs that only finished rounds needed, and the time at which each blob
// became obsolete.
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
		// Scan less often if the scan is slow, as it is for a directory with many files.
		pause.For(ctx, max(sweepInterval, 50*time.Since(began)))
	}
}

// sweepBlobs deletes blobs that have been unused for long enough.
//
// If a job has no retention limit, sweepBlobs cannot determine which batches belong to that job. It
// then returns the job's name and deletes only recalled models and the secrets of erasure orders.
func (u *blobKeeper) sweepBlobs(now time.Time) (legacyJob string, err error) {
	u.blobs.ForgetOlder(obsoleteBlobGrace)
	if !u.freshness.hasChecked() { // the log is still being replayed
		return "", nil
	}
	s := u.replica.State()
	if err := errors.Join(u.shredSecrets(s, now), u.removeRecalled(s)); err != nil {
		return "", err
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
	// how far a simulated clock is ahead of the real time of file timestamps
	ahead := time.Until(u.now())
	err = u.blobs.Each(func(id state.Digest, written time.Time) error {
		// Training from scratch may reproduce a blob of a past round before any log entry
		// references it, so recently stored blobs are kept.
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

// neededBlobs returns the blobs that must be kept: those listed by liveBlobs and idleBlobs, and the
// models that jobs retain. If a job predates retention limits and therefore keeps everything, it
// returns that job's name instead.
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

// idleBlobs returns the blobs of a job that should be kept but are not listed by liveBlobs, because
// they may be missing:
//
//   - Its public datasets and evaluated variants, which it needs if it is resumed, approved or
//     continued. Older versions of choir may already have deleted them.
//   - The differences from which nodes update their approximate copy of the model (the shadow
//     model). A node that cannot get them fetches the whole shadow model.
func idleBlobs(j *state.Job) (ids []state.Digest) {
	ids = j.Shadow.Blobs()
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
