package blobs

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// smallCandidateBytes is the maximum size of a model variant that is prefetched for an evaluation
// task. Prefetching saves only one network round trip. For a larger file, that saving is negligible
// compared with the download time.
const smallCandidateBytes = 1 << 20

// prefetchCandidates downloads the model variants (candidates) of an evaluation task to disk. The
// downloads run concurrently, so together they cost a single network round trip. The Fetch method
// later reads the files from disk and downloads whatever is missing.
func (f *Fetcher) prefetchCandidates(ctx context.Context, t *choirv1.Task, job *jobspec.Job) {
	var (
		wg          sync.WaitGroup
		mu          sync.Mutex // guards done and total
		done, total uint64
	)
	disk := f.Cache.Transfers(taskTransfers)
	f.Progress.Downloading(0, 0)
	for i, id := range t.Candidates[:min(len(t.Candidates), fedavg.MaxParts)] {
		same := func(other []byte) bool { return bytes.Equal(other, id) }
		if slices.ContainsFunc(t.Candidates[:i], same) || isDerived(t, i, job) || f.has(t, id) {
			continue
		}
		p := &transport.Prefetch{ID: id, Disk: disk, MaxSize: smallCandidateBytes,
			Written: len(disk.Read(hex.EncodeToString(id)))}
		p.Progress = func(more, moreTotal int) {
			mu.Lock()
			defer mu.Unlock()
			done, total = done+uint64(more), total+uint64(moreTotal)
			f.Progress.Downloading(done, total)
		}
		// An error is ignored here. Fetch later downloads whatever is missing, and reports any
		// error then.
		wg.Go(func() { _ = f.Client.Prefetch(ctx, p) })
	}
	wg.Wait()
	f.Progress.Computing()
}

// has reports whether prefetching a blob can be skipped. This is normally because the blob is
// already in the cache or is the node's saved release.
func (f *Fetcher) has(t *choirv1.Task, id []byte) bool {
	if len(id) != 32 { // The id is invalid, so do not prefetch it. Fetch reports the error later.
		return true
	}
	kept, _ := f.Cache.Find(id)
	return kept != nil || f.Releases.SavedBlob(t.Job.GetModel(), [32]byte(id)) != nil
}
