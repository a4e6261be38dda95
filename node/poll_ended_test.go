package node

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The status lists the rows that a job excludes until a week after the job ends, and again if the
// job continues.
func TestAnEndedJobIsNotFollowedForEver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newTestFederation(t, "test").node(t.TempDir(), nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.Header+"30,900,red,true,true\n")
		job, watch := columncheck.Job{Name: "job", Schema: nodetest.Schema(t)}, n.trainer.Columns
		job.Schema.Columns[1].Max = 100
		want := func(days time.Duration, findings int) {
			t.Helper()
			time.Sleep(days * 24 * time.Hour)
			if got := watch.Findings(t.Context()); len(got) != findings {
				t.Errorf("after %d days: %+v", days, got)
			}
		}
		watch.Follow(t.Context(), job, nil)
		want(8, 1)
		req := n.pollRequest(nil)
		n.dropEndedJobs(req, &choirv1.PollReply{Forget: req.Keeps})
		if keeps := n.pollRequest(nil).Keeps; len(keeps) > 0 {
			t.Errorf("it asks again about %v", keeps)
		}
		want(6, 1)
		want(2, 0)
		watch.Follow(t.Context(), job, nil)
		want(0, 1)
	})
}
