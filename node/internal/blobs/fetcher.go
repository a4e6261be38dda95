package blobs

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/diskspace"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// Fetcher gets the blobs of one task at a time. Fill in the exported fields first.
type Fetcher struct {
	Cache     *Cache
	Client    *transport.Client
	Releases  releases
	Progress  progress
	CheckSize func(bytes int64) error // refuses a large file before its first byte
	Log       *slog.Logger
	// KeepAll keeps the blobs of every job. Otherwise only those are kept that differences need.
	KeepAll bool

	task         *choirv1.Task // under way, once it has its schema
	schemaInBlob bool          // its schema is a blob
}

// releases knows the node's saved and recalled releases, which tasks may name, too.
type releases interface {
	// SavedBlob returns a blob if it is the saved release of a model, otherwise nil.
	SavedBlob(model string, id [32]byte) []byte
	// RefuseRecalled returns an error for a blob of a recalled release, and destroys its copies.
	RefuseRecalled(id [32]byte) error
}

// progress hears how far a task's downloads are.
type progress interface {
	Downloading(done, total uint64)
	Computing() // a download has ended
}

// Begin drops the transfers of other tasks, and returns the task with its job's whole schema. After
// an error it returns t. Call End when the task is done.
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

// End forgets the task.
func (f *Fetcher) End() { f.task, f.schemaInBlob = nil, false }

// transfersOf returns the names of the files that a task can use.
func transfersOf(t *choirv1.Task) []string {
	names := transport.UploadFiles()
	ids := [][]byte{t.Job.GetSchemaBlob(), t.Model, t.Statistics, t.StrategyState}
	for _, id := range append(ids, t.Candidates...) {
		names = append(names, hex.EncodeToString(id))
	}
	return names
}

// Fetch returns a blob that the task under way needs for its job.
func (f *Fetcher) Fetch(ctx context.Context, id []byte, job *jobspec.Job) ([]byte, error) {
	defer f.Progress.Computing()
	if f.task == nil || !f.KeepAll && !job.Adaptive && !shadow.IsAppendOnly(job.Algorithm) {
		return f.fetchWhole(ctx, f.downloadForTask(id))
	}
	return f.fetchCached(ctx, f.task, id, job)
}

// downloadForTask begins a download that the node reports as its progress.
func (f *Fetcher) downloadForTask(id []byte) *transport.Download {
	f.Progress.Downloading(0, 0)
	return &transport.Download{ID: id, Disk: f.Cache.Transfers(taskTransfers), CheckSize: f.CheckSize,
		Progress: f.Progress.Downloading}
}

// fetchWhole fetches a blob of the task under way.
func (f *Fetcher) fetchWhole(ctx context.Context, d *transport.Download) ([]byte, error) {
	if t := f.task; f.schemaInBlob && bytes.Equal(d.ID, t.Model) {
		return f.fetchAfterHeader(ctx, t, d)
	}
	return f.Client.Fetch(ctx, d)
}

// fetchCached returns a blob of a task: from the disk, by differences, derived, or whole. It then
// keeps the blob in place of older ones.
func (f *Fetcher) fetchCached(
	ctx context.Context, t *choirv1.Task, id []byte, job *jobspec.Job,
) (body []byte, err error) {
	body, from := f.Cache.Find(id)
	isModel := bytes.Equal(id, t.Model)
	if body == nil && isModel {
		body = f.fetchByDiffs(ctx, t)
	}
	if body == nil && len(id) == 32 {
		body = f.Releases.SavedBlob(t.Job.GetModel(), [32]byte(id))
	}
	if body == nil {
		body = f.derive(ctx, t, id, job)
	}
	if body == nil {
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
		if len(t.Candidates) > 1 && bytes.Equal(id, t.Candidates[0]) &&
			len(body) <= smallCandidateBytes &&
			len(f.Cache.FrozenTensors(t.Key.GetJob())) == 0 && f.Client.IsHighLatency() {
			f.prefetchCandidates(ctx, t, job)
		}
	}
	to := f.Cache.keptFor(t)
	if isModel || len(t.Candidates) > 0 {
		to.KeepOnly(transfersOf(t)...)
	}
	// twice the size leaves room for the update
	if diskspace.Check(f.Cache.dir, 2*uint64(len(body))) == nil && to != from {
		to.LinkOrWrite(hex.EncodeToString(id), body, from)
	}
	// checked last, because a recall may come during the download
	if err := f.Releases.RefuseRecalled([32]byte(id)); err != nil {
		return nil, err
	}
	if isModel {
		f.Cache.recordBase(t, body, job)
	}
	return body, nil
}

// fetchByDiffs makes a task's model from the one that the node trained from before. It returns nil
// if the model must be fetched whole.
func (f *Fetcher) fetchByDiffs(ctx context.Context, t *choirv1.Task) []byte {
	base := f.Cache.baseOf(t)
	if len(base) != len(t.Model) {
		return nil
	}
	file, _ := f.Cache.Find(base)
	if file == nil {
		return nil
	}
	d := f.downloadForTask(t.Model)
	d.Base = base
	chain, err := f.Client.Fetch(ctx, d)
	if ctx.Err() != nil || err == nil && len(chain) == 0 {
		return nil
	}
	d.Disk.Remove(d.File())
	if err == nil {
		file, err = shadow.Apply(file, chain)
	}
	if err == nil && !transport.HasID(file, t.Model) {
		err = errors.New("they give another model than the task names")
	}
	if err != nil {
		f.Log.Warn("differences not used; fetching the whole model", "job", t.Key.GetJob(),
			"round", t.Key.GetRound(), "error", err)
		return nil
	}
	return file
}
