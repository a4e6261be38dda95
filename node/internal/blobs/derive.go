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

// minDerivedBytes is the size of a first model that is worth a round trip for its statistics.
const minDerivedBytes = 32 << 10

// derive makes a model of a job with the codec as its coordinator did, which saves the download. It
// returns nil unless the result has the id: a coordinator of another version may compute otherwise.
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

// firstModel returns the model that follows from the job's seed, or nil if the task has another.
func (f *Fetcher) firstModel(ctx context.Context, t *choirv1.Task, job *jobspec.Job) *model.Model {
	size := 4 * int64(job.Network.Size())
	if t.Key.GetRound() != 1 || len(t.Job.StartModel) > 0 || size < minDerivedBytes ||
		!job.Declared.Family.Has(capability.Native|capability.Gradients) || f.CheckSize(size) != nil {
		return nil
	}
	if job.Schema == nil {
		return job.InitialModel(t.Job, nil, nil)
	}
	body, err := f.Client.Fetch(ctx, f.downloadForTask(t.Statistics)) // not kept: the model has them
	if err != nil {
		return nil
	}
	statistics, err := schemas.DecodeStatistics(job.Schema, body)
	if err != nil {
		return nil
	}
	return job.InitialModel(t.Job, statistics, nil)
}

// isDerived reports whether a node tries to make a task's candidate from the one before.
func isDerived(t *choirv1.Task, i int, job *jobspec.Job) bool {
	if job == nil || !job.Adaptive || i < 1 {
		return false
	}
	names := job.Declared.Variants(t.Job)
	name := names[i%len(names)]
	return name == model.VariantInt8 || name == model.VariantStudentInt8
}

// int8Candidate returns the int8 form of the candidate before id, or nil if id is no such variant.
func (f *Fetcher) int8Candidate(t *choirv1.Task, id []byte, job *jobspec.Job) *model.Model {
	i := slices.IndexFunc(t.Candidates, func(c []byte) bool { return bytes.Equal(c, id) })
	if !isDerived(t, i, job) {
		return nil
	}
	// quantising takes a further copy of the parameters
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
