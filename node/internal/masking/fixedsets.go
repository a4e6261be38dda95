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

// A node's evaluations and statistics are similar from round to round, so two sums over different
// nodes could reveal them. In all rounds and runs of a job, they are therefore only summed over one
// fixed set of nodes. The node records that set before the first such sum can be unmasked. It
// accepts a different set only with proof that the audit log contains a regrouping.

// metricsSumID returns the id that is common to all sums of a job's evaluations and statistics
// under one grouping. A grouping is one assignment of nodes to fixed sets. The ids of different
// groupings differ only in their last 8 bytes. Tree jobs used fixed groups before groupings were
// introduced, and those groups count as grouping 1.
func metricsSumID(grouping uint64) [32]byte {
	var w canon.Writer
	w.String("all rounds")
	of := sha256.Sum256(w.Buf)
	if grouping > 1 {
		binary.BigEndian.PutUint64(of[24:], grouping)
	}
	return of
}

// isSet reports whether the sum is over a fixed set of nodes.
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

var errOtherSet = &RepeatedSumError{"the node has already helped to unmask a sum of these " +
	"values for another set of nodes"}

// allowsSum returns an error if the node has already contributed the same values to a sum over
// different nodes. After the job has been regrouped, it also rejects a new fixed set that claims to
// be from grouping 1.
func (u unmaskHistory) allowsSum(s sumID) error {
	i := slices.IndexFunc(u.sums, func(o sumID) bool { return o.content == s.content })
	if i >= 0 && u.sums[i] != s || i < 0 && s.content == metricsSumID(1) && u.hasSet() {
		return errOtherSet
	}
	return nil
}

func (u unmaskHistory) hasSet() bool { return slices.ContainsFunc(u.sums, sumID.isSet) }

// Grouping returns the grouping (the assignment of nodes to fixed sets) that the node uses for a
// task, or 0 if the job has no fixed sets. Once the node has a fixed set in a job, Grouping never
// returns 0 for that job.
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
		return 0, &Refusal{fmt.Errorf("the node keeps its fixed set, because the regrouping could not "+
			"be verified: %w", err)}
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
		return errors.New("the proof is for a different audit record")
	}
	return nil
}

// pinSet records the fixed set whose sum is about to include the node's evaluations. It returns an
// error if the node has recorded a different set.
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

// ownSet returns the fixed set of nodes with which this node's evaluation is summed, or 0 if the
// node sends no evaluation. The node's update is included in the round in either case.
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
		s.all.deps.Log.Warn("the node omits its evaluation from the masked sum of its fixed set of nodes",
			"job", s.key.Job, "round", s.key.Round,
			"error", withRegroupHint(err, s.key.Job))
		return 0
	}
	return j.set
}

// withRegroupHint adds a suggestion to regroup the job if a different fixed set could resolve err.
// An error about the node's weight being too large a fraction of a sum gets no hint, because
// regrouping does not change weights.
func withRegroupHint(err error, job string) error {
	if errors.Is(err, errOtherSet) || errors.Is(err, secagg.ErrDemand) {
		return fmt.Errorf("%w; an operator can run choir job regroup %s", err, job)
	}
	return err
}
