package releases

import (
	"context"
	"math"
	"time"

	"choir.example/node/internal/acceptance"
	choirv1 "choir.example/proto/choir/v1"
)

// basisRetryInterval is the delay before fetchBases retries a failed request.
const basisRetryInterval = 10 * time.Minute

// fetchBases downloads the acceptance.Basis of each served release that lacks one. A Basis
// determines which rows are used to evaluate a release. fetchBases returns how long the caller may
// wait before calling it again.
//
// A Basis can be missing because an older version of choir fetched the release, or because the file
// of evaluation results was lost.
//
// A node with protected rows downloads nothing, because the request would reveal which release it
// serves. It gets a Basis with the next release instead.
func (f *Follower) fetchBases(ctx context.Context) (wait time.Duration) {
	wait = math.MaxInt64
	for _, used := range f.Server.InUse() {
		m, version := f.Server.Model(used.Name)
		if m == nil || f.Evaluator.Basis(used.Name).Release == version ||
			f.Trainer.HasProtectedRows() {
			continue
		}
		if left := basisRetryInterval - time.Since(f.basisFailedAt[used.Name]); left > 0 {
			wait = min(wait, left)
			continue
		}
		var b acceptance.Basis
		err := f.Client.GetRelease(ctx, &choirv1.ReleaseRef{Model: used.Name, Version: version}, nil,
			func(answer *choirv1.Release, _ string) (err error) {
				b, err = acceptance.BasisOf(answer)
				return err
			})
		if err != nil {
			f.basisFailedAt[used.Name], wait = time.Now(), min(wait, basisRetryInterval)
			continue
		}
		b.Release = version
		f.Evaluator.RecordServing(m, b)
	}
	return wait
}
