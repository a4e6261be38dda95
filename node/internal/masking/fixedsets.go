package masking

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// A node's evaluations and statistics repeat, so in all rounds and runs of a job they enter only
// sums over one set of nodes. The node records that set before the first such sum can be opened.
// It takes another only after a regrouping that the audit log proves.

// metricsSumID identifies all sums of a job's figures under one of its groupings. Only its last 8
// bytes differ between groupings. Trees had fixed groups before there were any; those count as the
// first.
func metricsSumID(grouping uint64) [32]byte {
	var w canon.Writer
	w.String("all rounds")
	of := sha256.Sum256(w.Buf)
	if grouping > 1 {
		binary.BigEndian.PutUint64(of[24:], grouping)
	}
	return of
}

// isSet reports whether the sum's survivors are a fixed set.
func (s sumID) isSet() bool {
	first := metricsSumID(1)
	return [24]byte(s.content[:]) == [24]byte(first[:])
}

func digestOf(nodes []ed25519.PublicKey) [32]byte {
	keys := make([]string, len(nodes))
	for i, key := range nodes {
		keys[i] = string(key)
	}
	slices.Sort(keys)
	return sha256.Sum256([]byte(strings.Join(keys, "")))
}

var errOtherSet = &RepeatedSumError{"it has helped to unmask these numbers for another set of nodes"}

// allowsSum refuses numbers that the node has given to other nodes' sum. A first set cannot follow
// a later one.
func (u unmaskHistory) allowsSum(s sumID) error {
	i := slices.IndexFunc(u.sums, func(o sumID) bool { return o.content == s.content })
	if i >= 0 && u.sums[i] != s || i < 0 && s.content == metricsSumID(1) && u.hasSet() {
		return errOtherSet
	}
	return nil
}

func (u unmaskHistory) hasSet() bool { return slices.ContainsFunc(u.sums, sumID.isSet) }

// Grouping returns the grouping under which the node does a task; 0 if its job has no fixed sets.
// Once the node has a set, no task can go without.
func (all *Sessions) Grouping(ctx context.Context, t *choirv1.Task) (uint64, error) {
	u, err := all.deps.Records.history(t.Key.Job)
	switch {
	case err != nil || !u.hasSet():
		return t.Grouping, err
	case t.Grouping <= 1:
		return 1, nil
	case slices.ContainsFunc(u.sums,
		func(s sumID) bool { return s.content == metricsSumID(t.Grouping) }):
		return t.Grouping, nil
	}
	if err := all.checkRegrouping(ctx, t); err != nil {
		return 0, &Refusal{fmt.Errorf("it keeps its fixed set, as no regrouping is proved: %w", err)}
	}
	return t.Grouping, nil
}

func (all *Sessions) checkRegrouping(ctx context.Context, t *choirv1.Task) error {
	p, err := audit.DecodeProof(t.Regrouping)
	if err != nil {
		return err
	}
	record, err := all.deps.Committed(ctx, t.Regrouping)
	if err != nil {
		return err
	}
	r, ok := record.(*audit.JobControlled)
	if !ok || r.Job != t.Key.Job || r.Action != audit.ActionRegroup || p.Leaf != t.Grouping {
		return errors.New("the proof is of another record")
	}
	return nil
}

// pinSet records that the node's figures are about to enter a set's sum, unless it has another set.
func (r *Records) pinSet(job string, s sumID) error {
	u, err := r.history(job)
	if err != nil || slices.Contains(u.sums, s) {
		return err
	}
	if err := u.allowsSum(s); err != nil {
		return err
	}
	return r.saveHistory(job, u.with(s))
}

// ownSet returns the set in which the node masks its evaluation, or 0 if it sends none. Its update
// counts all the same.
func (s *session) ownSet(j groupState, w *Work) secagg.Set {
	if j.set == 0 || !w.Validates {
		return 0
	}
	keys, err := j.node.CheckSet(j.set)
	if err == nil {
		err = checkShare(w.sumInSet(j), w.MaxShare)
	}
	if err == nil {
		err = s.all.deps.Records.pinSet(s.key.Job, sumID{metricsSumID(w.Grouping), digestOf(keys)})
	}
	if err != nil {
		s.all.deps.Log.Warn("evaluation withheld from its set", "job", s.key.Job, "round", s.key.Round,
			"error", withRegroupHint(err, s.key.Job))
		return 0
	}
	return j.set
}

// withRegroupHint advises a regrouping if that gives the node another set. It does not change
// weights.
func withRegroupHint(err error, job string) error {
	if errors.Is(err, errOtherSet) || errors.Is(err, secagg.ErrDemand) {
		return fmt.Errorf("%w; an operator can run choir job regroup %s", err, job)
	}
	return err
}
