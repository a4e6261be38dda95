package blobs

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/memory"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// Fetcher gets the blobs of one task at a time. Set the exported fields before use.
type Fetcher struct {
	Cache    *Cache
	Client   *transport.Client
	Releases releases
	Progress progress
	// CheckSize is called with a file's size before the download, and returns an error if the file
	// is too large.
	CheckSize func(bytes int64) error
	Log       *slog.Logger
	// KeepAll enables caching for every job. If it is false, blobs are cached only for jobs whose
	// models are sent as diffs.
	KeepAll bool
	// Reserve reserves the memory to keep a model between rounds. If it is nil, none is kept.
	Reserve Reserver

	// task is the current task, including the job's full schema. Fetcher.Begin sets it, and
	// Fetcher.End resets it to nil.
	task *choirv1.Task
	// schemaInBlob is true if the current job's schema is so large that it was sent as a separate
	// blob.
	schemaInBlob bool
}

// releases lets the Fetcher check whether a blob that a task needs belongs to a release. If the
// node has saved that release, the blob need not be downloaded. If the release has been recalled,
// the blob must not be used.
type releases interface {
	// SavedBlob returns the content of the release that the node has saved on disk for the named
	// model, if that release has the given blob id. Otherwise it returns nil.
	SavedBlob(model string, id [32]byte) []byte
	// RefuseRecalled returns an error if the blob belongs to a recalled release. In that case it
	// also destroys all copies of the blob.
	RefuseRecalled(id [32]byte) error
}

// progress receives progress reports for a task's downloads.
type progress interface {
	Downloading(done, total uint64)
	Computing() // called when a download has finished
}

// Begin makes t the current task, and discards the unfinished transfers of other tasks. If t refers
// to the job's schema only by blob id, Begin returns a copy of t that contains the full schema. On
// error it returns t unchanged. Call End when the task is done.
func (f *Fetcher) Begin(ctx context.Context, t *choirv1.Task) (_ *choirv1.Task, err error) {
	chain := transport.ChainFile(f.Cache.baseOf(t))
	f.Cache.TransfersFor(t).KeepOnly(append(transfersOf(t), chain)...)
	outlined := jobspec.IsOutline(t.Job)
	if outlined {
		if t, err = f.withSchema(ctx, t); err != nil {
			return t, err
		}
	}
	f.task, f.schemaInBlob = t, outlined
	return t, nil
}

// End clears the current task.
func (f *Fetcher) End() { f.task, f.schemaInBlob = nil, false }

// transfersOf returns the names of all files that a task may create for its downloads and uploads.
func transfersOf(t *choirv1.Task) []string {
	names := transport.UploadFiles()
	ids := [][]byte{t.Job.GetSchemaBlob(), t.Model, t.Statistics, t.StrategyState}
	for _, id := range append(ids, t.Candidates...) {
		names = append(names, hex.EncodeToString(id))
	}
	return names
}

// Fetch returns the content of a blob that the current task needs. See also Keeps.
func (f *Fetcher) Fetch(ctx context.Context, id []byte, job *jobspec.Job) ([]byte, error) {
	defer f.Progress.Computing()
	if f.task == nil || !f.KeepAll && !job.Adaptive && !shadow.IsAppendOnly(job.Algorithm) {
		return f.fetchWhole(ctx, f.downloadForTask(id))
	}
	return f.fetchCached(ctx, f.task, id, job)
}

// downloadForTask prepares a download whose progress is reported as the progress of the current
// task.
func (f *Fetcher) downloadForTask(id []byte) *transport.Download {
	f.Progress.Downloading(0, 0)
	return &transport.Download{ID: id, Disk: f.Cache.Transfers(taskTransfers), CheckSize: f.CheckSize,
		Progress: f.Progress.Downloading}
}

// fetchWhole downloads a blob of the current task without using diffs.
func (f *Fetcher) fetchWhole(ctx context.Context, d *transport.Download) ([]byte, error) {
	if t := f.task; f.schemaInBlob && bytes.Equal(d.ID, t.Model) {
		return f.fetchAfterHeader(ctx, t, d)
	}
	return f.Client.Fetch(ctx, d)
}

// fetchCached returns a blob that a task needs. To avoid a full download, it first tries these
// sources in order:
//
//   - memory and the cache
//   - diffs from an earlier model
//   - the release that is saved on disk
//   - computing the blob locally
//
// The result replaces the blobs of the job's earlier tasks in the cache.
func (f *Fetcher) fetchCached(
	ctx context.Context, t *choirv1.Task, id []byte, job *jobspec.Job,
) (body []byte, err error) {
	isModel := bytes.Equal(id, t.Model)
	isBase := isModel && len(t.Candidates) == 0
	if m := f.Cache.resident.of(t.Key.GetJob()); isBase && m != nil && bytes.Equal(m.id, id) {
		return f.unlessRecalled(id, m.file)
	}
	// An evaluation holds only one large model at a time.
	if m := f.Cache.resident.get(); m != nil && len(t.Candidates) > 0 &&
		len(m.file) >= memory.LargeBytes {
		f.Cache.resident.drop(m)
	}
	body, from := f.Cache.Find(id)
	var logged *base
	if body == nil && isBase {
		body, logged = f.fetchByDiffs(ctx, t)
	}
	if logged != nil {
		f.recordBase(t, *logged, body, job)
		return f.unlessRecalled(id, body)
	}
	if body == nil && len(id) == 32 {
		body = f.Releases.SavedBlob(t.Job.GetModel(), [32]byte(id))
	}
	if body == nil {
		body = f.derive(ctx, t, id, job)
	}
	if body == nil {
		if len(t.Candidates) > 1 && bytes.Equal(id, t.Candidates[0]) && f.Client.IsHighLatency() &&
			4*int64(job.Network.Size()) <= smallCandidateBytes &&
			len(f.Cache.FrozenTensors(t.Key.GetJob())) == 0 {
			f.prefetchCandidates(ctx, t, job)
		}
		d := f.downloadForTask(id)
		if isModel || len(t.Candidates) > 0 {
			d.Tail = f.Cache.FrozenTensors(t.Key.GetJob())
		}
		if body, err = f.fetchWhole(ctx, d); err != nil {
			return nil, err
		}
		if d.IsOnDisk() {
			from = d.Disk
		}
	}
	to := f.Cache.keptFor(t)
	if isModel || len(t.Candidates) > 0 {
		to.KeepOnly(transfersOf(t)...)
	}
	// Cache the blob only if the disk has space for twice its size, so that enough space remains to
	// save the node's update.
	if diskspace.Check(f.Cache.dir, 2*uint64(len(body))) == nil && to != from {
		to.LinkOrWrite(hex.EncodeToString(id), body, from)
	}
	if isBase {
		b := base{id: id}
		if job != nil {
			b.frozen = uint64(shadow.FrozenBytes(body, job.Network))
		}
		f.recordBase(t, b, body, job)
	}
	return f.unlessRecalled(id, body)
}

// unlessRecalled rejects a blob that belongs to a recalled release, and destroys its copies. The
// check comes last, because the recall order may arrive while a download is running.
func (f *Fetcher) unlessRecalled(id, body []byte) ([]byte, error) {
	if err := f.Releases.RefuseRecalled([32]byte(id)); err != nil {
		return nil, err
	}
	return body, nil
}

// recordBase makes a task's model the base of its job.
func (f *Fetcher) recordBase(t *choirv1.Task, b base, file []byte, job *jobspec.Job) {
	f.Cache.keptFor(t).Write(baseFile, 0, b.encode())
	reserve := f.Reserve
	// A built-in model is decoded into a copy, so keeping its file would raise the peak by a model.
	isExternal := job != nil && job.Declared.Family.Has(capability.Trainer)
	if len(file) >= memory.LargeBytes && !isExternal {
		reserve = nil
	}
	f.Cache.resident.keep(&residentModel{job: t.Key.GetJob(), base: b, file: file}, reserve)
}

// fetchByDiffs builds a task's model by applying diffs to the job's base. The file is nil if the
// model must be downloaded in full. If the diffs were logged, so that the file need not be written,
// fetchByDiffs also returns the next base.
func (f *Fetcher) fetchByDiffs(ctx context.Context, t *choirv1.Task) (file []byte, logged *base) {
	job := t.Key.GetJob()
	b := f.Cache.base(job)
	// Whatever happens next, only one model should be in memory.
	resident := f.Cache.resident.of(job)
	f.Cache.resident.drop(f.Cache.resident.get())
	if !t.Shadowed || len(b.id) != len(t.Model) {
		return nil, nil
	}
	if resident != nil {
		file = resident.file
	} else if file = f.Cache.rebuild(job, b); file == nil {
		return nil, nil
	}
	d := f.downloadForTask(t.Model)
	d.Base = b.id
	chain, err := f.Client.Fetch(ctx, d)
	if ctx.Err() != nil || err == nil && len(chain) == 0 {
		return nil, nil
	}
	d.Disk.Remove(d.File())
	if err == nil {
		file, err = shadow.Apply(file, chain)
	}
	if err == nil && !transport.HasID(file, t.Model) {
		err = errors.New("the model reconstructed from the diffs does not match the task's model")
	}
	if err != nil {
		f.Log.Warn("cannot use model diffs; downloading the full model", "job", job,
			"round", t.Key.GetRound(), "error", err)
		return nil, nil
	}
	// A node that reads its base from disk in every round should not also replay a log each time.
	if resident == nil {
		return file, nil
	}
	next, ok := f.Cache.logDiffs(t, b, chain, len(file))
	if !ok {
		return file, nil
	}
	// A strategy's state changes in every round.
	f.Cache.keptFor(t).KeepOnly(append(transfersOf(t), next.checkpoint(), diffsFile, baseFile)...)
	return file, &next
}
