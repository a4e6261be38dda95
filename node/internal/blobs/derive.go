package blobs

import (
	"bytes"
	"context"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// minDerivedBytes is the minimum size of an initial model that the node computes instead of
// downloading. Computing the model costs an extra round trip for the statistics.
const minDerivedBytes = 32 << 10

// derive computes a model locally in the same way as the coordinator did, which saves the download.
// It applies only to jobs with the adaptive codec. It returns nil if the result does not match id,
// since a coordinator of another version may compute a different model.
func (f *Fetcher) derive(ctx context.Context, t *choirv1.Task, id []byte, job *jobspec.Job) []byte {
	if job == nil || !job.Adaptive {
		return nil
	}
	var m *model.Model
	if bytes.Equal(id, t.Model) && len(t.Candidates) == 0 {
		m = f.firstModel(ctx, t, job)
	} else {
		m = f.int8Candidate(t, id, job)
	}
	if m == nil {
		return nil
	}
	defer memory.Release(4 * m.Network.Size())
	body, err := m.Encode()
	if err != nil || !transport.HasID(body, id) {
		return nil
	}
	return body
}

// firstModel computes the initial model from the job's seed. It returns nil if the task uses a
// different model or the model should be downloaded instead.
func (f *Fetcher) firstModel(ctx context.Context, t *choirv1.Task, job *jobspec.Job) *model.Model {
	size := 4 * int64(job.Network.Size())
	if t.Key.GetRound() != 1 || len(t.Job.StartModel) > 0 || size < minDerivedBytes ||
		!job.Declared.Family.Has(capability.Native|capability.Gradients) || f.CheckSize(size) != nil {
		return nil
	}
	if job.Schema == nil {
		return job.InitialModel(t.Job, nil, nil)
	}
	// The statistics are not cached separately, because the model includes them.
	body, err := f.Client.Fetch(ctx, f.downloadForTask(t.Statistics))
	if err != nil {
		return nil
	}
	statistics, err := schemas.DecodeStatistics(job.Schema, body)
	if err != nil {
		return nil
	}
	return job.InitialModel(t.Job, statistics, nil)
}

// isDerived reports whether the node tries to compute a task's candidate model i locally, by
// quantising candidate i-1.
func isDerived(t *choirv1.Task, i int, job *jobspec.Job) bool {
	if job == nil || !job.Adaptive || i < 1 {
		return false
	}
	names := job.Declared.Variants(t.Job)
	name := names[i%len(names)]
	return name == model.VariantInt8 || name == model.VariantStudentInt8
}

// int8Candidate computes the int8 candidate model with the given id by quantising the candidate
// that precedes it in the task. It returns nil if id is not an int8 variant or cannot be derived.
func (f *Fetcher) int8Candidate(t *choirv1.Task, id []byte, job *jobspec.Job) *model.Model {
	i := slices.IndexFunc(t.Candidates, func(c []byte) bool { return bytes.Equal(c, id) })
	if !isDerived(t, i, job) {
		return nil
	}
	// Quantisation needs a second copy of the parameters.
	if f.CheckSize(2*4*int64(job.Network.Size())) != nil {
		return nil
	}
	file, _ := f.Cache.Find(t.Candidates[i-1])
	m, err := model.DecodeAny(file)
	memory.Release(len(file))
	if err == nil {
		m, err = m.Native()
	}
	if err != nil || m.Params == nil {
		return nil
	}
	if m, err = compress.Int8(m); err != nil {
		return nil
	}
	return m
}
