package blobs

import (
	"bytes"
	"context"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/rpc"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// derive tries to avoid a download by computing a model in the same way as the coordinator did. It
// handles a job's initial model and int8 variants, but only for jobs that use the adaptive codec.
// It returns nil if it cannot compute the model or if the result does not have the given blob id.
// The id can differ if the coordinator runs another version of choir.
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

// firstModel computes a job's initial model from the job's random seed. It returns nil if the task
// does not start from that model, or if the model should be downloaded instead, for example because
// it is small.
func (f *Fetcher) firstModel(ctx context.Context, t *choirv1.Task, job *jobspec.Job) *model.Model {
	size := 4 * int64(job.Network.Size())
	if t.Key.GetRound() != 1 || len(t.Job.StartModel) > 0 || size < rpc.MinDerivedBytes ||
		!job.Declared.Family.Has(capability.Native|capability.Gradients) || f.CheckSize(size) != nil {
		return nil
	}
	if job.Schema == nil {
		return job.InitialModel(t.Job, nil, nil)
	}
	// Download the column statistics, which are needed to compute the model. They are not cached
	// separately, because the computed model contains them.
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

// isDerived reports whether the node tries to compute model variant i of an evaluation task instead
// of downloading it. The node does that for an int8 variant, by quantising variant i-1.
func isDerived(t *choirv1.Task, i int, job *jobspec.Job) bool {
	if job == nil || !job.Adaptive || i < 1 {
		return false
	}
	names := job.Declared.Variants(t.Job)
	name := names[i%len(names)]
	return name == model.VariantInt8 || name == model.VariantStudentInt8
}

// int8Candidate computes an int8 model variant for an evaluation task, to avoid downloading it. The
// task lists the variants in order, and an int8 variant is made by quantising the previous one. The
// result is nil if `id` does not refer to an int8 variant, or if the variant cannot be computed.
func (f *Fetcher) int8Candidate(t *choirv1.Task, id []byte, job *jobspec.Job) *model.Model {
	i := slices.IndexFunc(t.Candidates, func(c []byte) bool { return bytes.Equal(c, id) })
	if !isDerived(t, i, job) {
		return nil
	}
	// Quantisation needs memory for two float32 copies of the parameters. If that is too much, the
	// caller downloads the variant instead.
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
