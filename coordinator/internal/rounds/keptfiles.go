package rounds

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// keptFiles holds one model file of each running job between its rounds, if memory allows. Only the
// goroutine that runs a job uses the job's file. A new leader reads the file from the blob store.
type keptFiles struct{ byJob sync.Map }

type keptFile struct {
	id   state.Digest
	body []byte
}

func (k *keptFiles) keep(job string, id state.Digest, body []byte) {
	k.byJob.Store(job, keptFile{id, body})
}

// get returns the job's file if it has the given ID, or else nil.
func (k *keptFiles) get(job string, id state.Digest) []byte {
	kept, _ := k.byJob.Load(job)
	if file, ok := kept.(keptFile); ok && file.id == id {
		return file.body
	}
	return nil
}

// take is like get, but also forgets the job's file.
func (k *keptFiles) take(job string, id state.Digest) []byte {
	defer k.byJob.Delete(job)
	return k.get(job, id)
}

// dropKept frees what the leader keeps for a job's next training round.
func (rs *Rounds) dropKept(job string) {
	rs.lastModels.Delete(job)
	rs.modelFiles.byJob.Delete(job)
	rs.shadowFiles.byJob.Delete(job)
}

// modelFile returns the file of a job's model, which must not be modified.
func (rs *Rounds) modelFile(ctx context.Context, job string, id state.Digest) ([]byte, error) {
	if file := rs.modelFiles.get(job, id); file != nil {
		return file, nil
	}
	return rs.blobs.Get(ctx, id)
}

// takeShadow returns the file that a round started from. The caller may modify it.
func (rs *Rounds) takeShadow(ctx context.Context, job string, r *state.Round) ([]byte, error) {
	if file := rs.shadowFiles.take(job, r.Start()); file != nil {
		return file, nil
	}
	if file, err := rs.blobs.ReadLocal(r.Start()); err == nil {
		return file, nil
	}
	file, err := rs.blobs.Get(ctx, r.Start())
	return slices.Clone(file), err
}

const (
	// minDerivedBytes is the size from which a shadow is not stored in every round. A smaller one
	// costs little, and is stored so that polls can enclose it.
	minDerivedBytes = 1 << 20
	// maxDerivedShadows limits the differences that a coordinator applies to rebuild a shadow.
	maxDerivedShadows = 16
)

// saveShadow stores the difference that has turned a round's starting model into `file`, and takes
// ownership of the file. While the file can stay in memory, it is stored only every few rounds.
// Coordinators rebuild it for a node that lacks the earlier versions, and after a change of leader.
func (rs *Rounds) saveShadow(
	ctx context.Context, p *ParsedJob, r *state.Round, file, difference []byte,
) (*choirv1.Shadow, error) {
	job := p.spec.Name
	next := &choirv1.Shadow{Bytes: uint64(len(file)), DifferenceBytes: uint64(len(difference))}
	last := rs.Replica.State().Jobs[job].Shadow
	keeps := rs.Memory.canKeep(p, len(file))
	next.Derived = keeps && len(file) >= minDerivedBytes && protocol.DerivedShadows.In(r.Protocol) &&
		len(last.SinceCheckpoint()) < maxDerivedShadows && last.CanDerive(r.Start(), next)
	var id state.Digest
	var unstored error
	var background sync.WaitGroup
	background.Go(func() {
		if next.Derived {
			id = blob.ID(file)
		} else {
			// Most nodes download only the difference, so the file is not cached.
			id, unstored = rs.storeUncached(ctx, file)
		}
	})
	link, err := rs.StoreBlob(ctx, difference)
	background.Wait()
	if err != nil || unstored != nil {
		return nil, cmp.Or(unstored, err)
	}
	next.Blob = id[:]
	next.Difference = link[:]
	if keeps {
		if !next.Derived && blobs.MayShare(len(file)) {
			file = slices.Clone(file) // a slow peer may still be receiving the original
		}
		rs.shadowFiles.keep(job, id, file)
	}
	return next, nil
}
