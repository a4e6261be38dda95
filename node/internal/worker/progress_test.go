package worker

import (
	"testing"

	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// An evaluation round downloads many small models. On a slow connection, each poll may happen just
// as the next download starts.
func TestDownloadsOfATaskAddUp(t *testing.T) {
	t.Parallel()
	var p Progress
	for range 2 {
		p.begin(training.NewTask(&choirv1.Task{Job: &choirv1.JobSpec{}}))
		for i := range uint64(3) {
			tell := p.tracker(choirv1.Stage_STAGE_DOWNLOADING)
			tell(0, 0)
			if p.Of(nil).Done != 100*i {
				t.Errorf("download %d begins at %v", i, p.Of(nil))
			}
			tell(100, 100)
			p.Computing()
		}
		p.tracker(choirv1.Stage_STAGE_UPLOADING)(1, 5)
		if p.Of(nil).Total != 5 {
			t.Errorf("the upload is at %v", p.Of(nil))
		}
	}
}
