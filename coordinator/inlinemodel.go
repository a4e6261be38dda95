package coordinator

import (
	"bytes"
	"context"
	"slices"
	"time"

	"choir.example/internal/job/capability"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// inlineModelTimeout limits how long a poll response waits for the model that is sent along with a
// task. Loading the model can be slow if it must be fetched from another coordinator.
const inlineModelTimeout = 250 * time.Millisecond

// inlineModel returns the model data to include in a poll response, which saves the node a GetBlob
// call. The data is either the task's whole model, or its differences from a model that the node
// already has. inlineModel returns nil if the node does not need the data, or if the data is too
// large or unavailable.
func (c nodesService) inlineModel(
	ctx context.Context, s *state.State, t *choirv1.Task, req *choirv1.PollRequest,
) *choirv1.Enclosure {
	room := uint64(min(req.EncloseBytes, rpc.MaxInlineBytes))
	held := req.Models[:min(len(req.Models), rpc.MaxKnown)]
	if room == 0 || len(t.Model) == 0 || s.RecallOf(state.Digest(t.Model)) != nil ||
		slices.ContainsFunc(held, func(id []byte) bool { return bytes.Equal(id, t.Model) }) {
		return nil
	}
	base, parts, size := c.blobsToReach(s, t, held)
	if size > room && c.startsFromStatistics(s, t, size) {
		parts = []state.Digest{state.Digest(t.Statistics)}
		size = uint64(c.blobs.Size(parts[0]))
	}
	if size == 0 || size > room {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inlineModelTimeout)
	defer cancel()
	e := &choirv1.Enclosure{Base: base}
	for _, id := range parts {
		body, err := c.blobs.Get(ctx, id)
		if err != nil {
			return nil
		}
		e.Data = append(e.Data, body...)
	}
	return e
}

// startsFromStatistics reports whether nodes compute a task's model, which has `size` bytes, from
// the job's seed and statistics. The statistics then take the model's place in the reply.
func (c nodesService) startsFromStatistics(s *state.State, t *choirv1.Task, size uint64) bool {
	if t.Key.Round != 1 || len(t.Statistics) == 0 || len(t.Job.StartModel) > 0 ||
		size < rpc.MinDerivedBytes {
		return false
	}
	p, err := c.rounds.ParsedJob(s.Jobs[t.Key.Job])
	return err == nil && p.Adaptive && p.Declared.Family.Has(capability.Native|capability.Gradients)
}

// blobsToReach returns the blobs from which a node can build a task's model, and their total size
// (0 if unknown). If possible, the blobs are differences from a model that the node already has,
// whose id is returned as `base`. Otherwise the only blob is the whole model.
func (c nodesService) blobsToReach(
	s *state.State, t *choirv1.Task, held [][]byte,
) (base []byte, parts []state.Digest, size uint64) {
	model := state.Digest(t.Model)
	for _, base := range held {
		if !t.Shadowed || len(base) != len(model) {
			continue
		}
		chain, size := chainBetween(s, state.Digest(base), model)
		for _, d := range chain {
			parts = append(parts, d.Blob)
		}
		if parts != nil {
			return base, parts, size
		}
	}
	return nil, []state.Digest{model}, uint64(c.blobs.Size(model))
}
