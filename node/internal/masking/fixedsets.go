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
	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A node's evaluations and statistics change little from round to round. If these values were
// included in two sums over different nodes, subtracting the sums could reveal them. Each node
// therefore belongs to a fixed set of nodes whose values are always summed together, in all runs of
// a job.
//
// The node records its fixed set before any sum over that set can be unmasked. It accepts a
// different set only if the audit log proves that an operator has regrouped the job.

// metricsSumID returns the identifier (sumID.content) for the sums of a job's evaluations and
// statistics. `grouping` is a number that identifies the assignment of nodes to fixed sets. It
// affects only the last 8 bytes of the identifier. Older jobs that train trees do not number their
// assignment, and are treated as grouping 1.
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

// allowsSum returns an error if the node must not contribute to the sum s. There are two such
// cases:
//
//   - The node has already contributed the same values to a sum over different nodes. Subtracting
//     the two sums could reveal those values.
//   - The sum uses the job's initial fixed sets, but the node has only ever used sets that were
//     assigned by a later regrouping.
func (u unmaskHistory) allowsSum(s sumID) error {
	i := slices.IndexFunc(u.sums, func(o sumID) bool { return o.content == s.content })
	if i >= 0 && u.sums[i] != s || i < 0 && s.content == metricsSumID(1) && u.hasSet() {
		return errOtherSet
	}
	return nil
}

func (u unmaskHistory) hasSet() bool { return slices.ContainsFunc(u.sums, sumID.isSet) }

// Grouping returns a number that identifies how a task assigns nodes to fixed sets. It returns 0 if
// the job has no fixed sets. Once the node has recorded a fixed set for the job, Grouping never
// returns 0 without an error.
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

// pinSet saves the fixed set of nodes with which this node's evaluations are about to be summed. It
// returns an error if the saved history shows that the node belongs to a different set.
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
		r := s.all.deps.Records
		err = r.pinSet(s.key.Job, r.identify(w, metricsSumID(w.Grouping), keys))
	}
	if err != nil {
		s.all.deps.Log.Warn("the node omits its evaluation from the masked sum of its fixed set of nodes",
			"job", s.key.Job, "round", s.key.Round,
			"error", withRegroupHint(err, s.key.Job))
		return 0
	}
	return j.set
}

// withRegroupHint adds the suggestion to run "choir job regroup" to err, if a different fixed set
// could resolve the error. For example, it adds nothing if the node's weight is too large a
// fraction of the sum, because regrouping does not change weights.
func withRegroupHint(err error, job string) error {
	if errors.Is(err, errOtherSet) || errors.Is(err, secagg.ErrDemand) {
		return fmt.Errorf("%w; an operator can run choir job regroup %s", err, job)
	}
	return err
}
