package rounds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
)

// maskedSetup caches the results of the committed steps of a masked attempt, such as keys and
// shares. Each result is a blob, which is read and decoded once, on first use. A method that reads
// a blob may be called only after the round has committed that blob.
type maskedSetup struct {
	rounds *Rounds
	job    *state.Job
	opened uint64 // Raft index at which the attempt opened
	// work is the digest of the round's task. Each node signs it together with its keys, which
	// binds the keys to this task.
	work    [32]byte
	next    func() nextAttempt
	omitted atomic.Pointer[map[string]bool] // see findOmittedSets

	keys, ahead           lazy[fixedKeys]
	shares, confirmations lazy[[]secagg.Messages]
	adder                 lazy[*updatecodec.Masked]
}

// fixedKeys is the result of the first step of a masked round: the groups with their members'
// public keys, and the nodes that were placed in no group. It is stored as a blob, to which the
// FixGroups command refers.
type fixedKeys struct {
	roster  *secagg.Roster
	leftOut []secagg.LeftOut
	// sets lists the fixed sets within each group. It is set only if the round sums evaluations per
	// fixed set rather than per group.
	sets [][]secagg.Set
}

// maskedSetups holds the cached keys and shares (maskedSetup) of each job's open masked attempt.
// The zero value is ready to use.
type maskedSetups struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]*maskedSetup
}

// setupOf returns the cached keys and shares of masked round r, creating the cache if necessary. r
// must be a round in state s.
func (rs *Rounds) setupOf(s *state.State, job string, r *state.Round) *maskedSetup {
	rs.setups.mu.Lock()
	defer rs.setups.mu.Unlock()
	u := rs.setups.byJob[job]
	if u != nil && u.opened == r.Opened {
		return u
	}
	u = &maskedSetup{rounds: rs, job: s.Jobs[job], opened: r.Opened,
		work: jobspec.WorkDigest(TaskOf(s, s.Jobs[job], r))}
	u.next = sync.OnceValue(func() nextAttempt { return rs.nextOf(s, s.Jobs[job], r) })
	if now := rs.Latest(job, r); now != nil && !now.Over() {
		if rs.setups.byJob == nil {
			rs.setups.byJob = map[string]*maskedSetup{}
		}
		rs.setups.byJob[job] = u
	}
	return u
}

// encodingOf returns how the round's updates are encoded.
func (u *maskedSetup) encodingOf(r *state.Round) (updatecodec.Round, error) {
	p, err := u.rounds.ParsedJob(u.job)
	if err != nil {
		return updatecodec.Round{}, err
	}
	job, err := u.rounds.jobIn(p, r)
	if err != nil {
		return updatecodec.Round{}, err
	}
	e := job.Round(r.Kind, r.Number, len(r.Candidates))
	e.SeparateEvaluations = r.Masks.Apart()
	return e, nil
}

func (k fixedKeys) encode() []byte {
	var w canon.Writer
	w.Bytes(k.roster.Encode())
	w.Uint(uint64(len(k.leftOut)))
	for _, l := range k.leftOut {
		w.String(l.Name)
		w.String(l.Reason)
	}
	for _, sets := range k.sets {
		w.Uint(uint64(len(sets)))
		for _, set := range sets {
			w.Uint(uint64(set))
		}
	}
	return w.Buf
}

// readKeys loads and decodes a blob that was written by fixedKeys.encode.
func (rs *Rounds) readKeys(ctx context.Context, id state.Digest) (k fixedKeys, err error) {
	body, err := rs.blobs.Get(ctx, id)
	if err != nil {
		return k, fmt.Errorf("read the groups' keys: %w", err)
	}
	rd := canon.NewReader(body)
	k.roster, err = secagg.DecodeRoster(rd.Bytes())
	for n := rd.Len(2); n > 0 && rd.Err() == nil; n-- {
		k.leftOut = append(k.leftOut, secagg.LeftOut{Name: rd.String(), Reason: rd.String()})
	}
	for err == nil && rd.More() && len(k.sets) < len(k.roster.Groups) {
		sets := make([]secagg.Set, rd.Len(1))
		for i := range sets {
			sets[i] = secagg.Set(rd.Uint())
		}
		k.sets = append(k.sets, sets)
	}
	if err = errors.Join(err, rd.Close()); err != nil {
		return k, fmt.Errorf("read the groups' keys: %w", err)
	}
	return k, nil
}

func (u *maskedSetup) fixedKeys(ctx context.Context, r *state.Round) (fixedKeys, error) {
	return u.keys.get(ctx, func() (k fixedKeys, err error) {
		if k, err = u.rounds.readKeys(ctx, r.Masks.Keys); err != nil {
			return k, err
		}
		if r.Adopted() {
			k.roster = k.roster.Adopt(u.work)
		}
		if !slices.EqualFunc(k.roster.Groups, r.Masks.Groups, sameMembers) {
			return k, errors.New("the stored keys do not match the committed groups")
		}
		return k, nil
	})
}

func sameMembers(keys *secagg.Group, g state.Group) bool {
	return slices.EqualFunc(keys.Members, g.Members,
		func(m secagg.Member, name string) bool { return m.Name == name })
}

func (u *maskedSetup) group(ctx context.Context, r *state.Round, group int) (*secagg.Group, error) {
	k, err := u.fixedKeys(ctx, r)
	if err != nil {
		return nil, err
	}
	return k.roster.Groups[group], nil
}

// whyLeftOut returns a message suffix that explains why a node was not placed in a group, or "" if
// the reason is unknown.
func (u *maskedSetup) whyLeftOut(ctx context.Context, r *state.Round, node string) string {
	// Ignore the error. If the stored groups cannot be read, the message to the node just omits the
	// reason.
	k, _ := u.fixedKeys(ctx, r)
	for _, l := range k.leftOut {
		if l.Name == node {
			return ": " + l.Reason
		}
	}
	return ""
}

func (u *maskedSetup) sharesOf(
	ctx context.Context, r *state.Round, group int,
) (secagg.Messages, error) {
	return u.messages(ctx, &u.shares, r.Masks.Shares, group)
}

func (u *maskedSetup) confirmationsOf(
	ctx context.Context, r *state.Round, group int,
) (secagg.Messages, error) {
	return u.messages(ctx, &u.confirmations, r.Masks.Confirmations, group)
}

// messages returns the messages that one group's members sent in a completed step. It reads them
// from the blob with the given ID, which holds the messages of all groups.
func (u *maskedSetup) messages(
	ctx context.Context, cache *lazy[[]secagg.Messages], id state.Digest, group int,
) (secagg.Messages, error) {
	all, err := cache.get(ctx, func() ([]secagg.Messages, error) {
		body, err := u.rounds.blobs.Get(ctx, id)
		if err != nil {
			return nil, err
		}
		return secagg.DecodeMessages(body)
	})
	if err == nil && group >= len(all) {
		err = fmt.Errorf("the blob has only %d groups", len(all))
	}
	if err != nil {
		return nil, fmt.Errorf("read the nodes' messages in blob %v: %w", id, err)
	}
	return all[group], nil
}

// maskedAdder returns the Adder that validates and sums the sharers' masked updates.
func (u *maskedSetup) maskedAdder(
	ctx context.Context, r *state.Round,
) (*updatecodec.Masked, error) {
	return u.adder.get(ctx, func() (*updatecodec.Masked, error) {
		k, err := u.fixedKeys(ctx, r)
		if err != nil {
			return nil, err
		}
		e, err := u.encodingOf(r)
		if err != nil {
			return nil, err
		}
		var sharers []secagg.Set
		for _, g := range r.Masks.Groups {
			sharers = append(sharers, secagg.Set(g.Sharers))
		}
		adder, err := e.Masked(k.roster, sharers)
		if err != nil {
			return nil, err
		}
		return adder, adder.WithSets(setsOf(r))
	})
}
