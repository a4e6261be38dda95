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

// smallCandidateBytes is the maximum size of a candidate (a model variant to evaluate) that is
// prefetched. For larger candidates, an extra round trip is negligible.
const smallCandidateBytes = 1 << 20

// prefetchCandidates concurrently downloads all of a task's candidates except the first to disk, so
// that they cost a single round trip. Fetch later reads them from disk and downloads whatever is
// missing.
func (f *Fetcher) prefetchCandidates(ctx context.Context, t *choirv1.Task, job *jobspec.Job) {
	var (
		wg          sync.WaitGroup
		mu          sync.Mutex // guards done and total
		done, total uint64
	)
	disk := f.Cache.Transfers(taskTransfers)
	f.Progress.Computing() // the first download has finished
	f.Progress.Downloading(0, 0)
	for i, id := range t.Candidates[:min(len(t.Candidates), fedavg.MaxParts)] {
		same := func(other []byte) bool { return bytes.Equal(other, id) }
		if i == 0 || slices.ContainsFunc(t.Candidates[:i], same) || isDerived(t, i, job) ||
			f.has(t, id) {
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
		wg.Go(func() { _ = f.Client.Prefetch(ctx, p) }) // Fetch retries and reports errors
	}
	wg.Wait()
}

// has reports whether the download of a task's blob can be skipped.
func (f *Fetcher) has(t *choirv1.Task, id []byte) bool {
	if len(id) != 32 { // Fetch rejects the invalid id
		return true
	}
	kept, _ := f.Cache.Find(id)
	return kept != nil || f.Releases.SavedBlob(t.Job.GetModel(), [32]byte(id)) != nil
}
