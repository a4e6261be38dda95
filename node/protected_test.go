package node

import (
	"testing"
	"testing/synctest"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func afterPrivateJob(w *trainer) { w.ledger.books.Jobs = map[string]account{"old": {Model: "other"}} }

// Only the owner hears how the schema of protected rows differs from a job's.
func TestRefusalHidesProtectedSchema(t *testing.T) {
	for name, protect := range map[string]func(*trainer, *choirv1.JobSpec){
		"policy":      func(w *trainer, _ *choirv1.JobSpec) { w.policy.Epsilon = 1 },
		"earlier job": func(w *trainer, _ *choirv1.JobSpec) { afterPrivateJob(w) },
		"this job": func(_ *trainer, job *choirv1.JobSpec) {
			job.Algorithm = []byte(`{"privacy":{"protect":"example"}}`)
		},
	} {
		n := newTestFederation(t, "test").node(t.TempDir(), nil, "c1")
		own, job := nodetest.Schema(t), &choirv1.JobSpec{Name: "job"}
		own.Columns[0].Max = 47
		if err := n.Store().SetSchema(own); err != nil {
			t.Fatal(err)
		}
		protect(n.trainer, job)
		err := n.trainer.checkData(job, nodetest.Schema(t))
		nodetest.WantError(t, err, "to 47")
		if got := publicReason(err); got != "its data are of another schema: "+
			"choir node status on its machine names the difference" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// After a private job of another model, nodes with different rows send the same poll.
func TestPollHidesRowsAfterAnyPrivateJob(t *testing.T) {
	good, bad := fedtest.GoodAndBadModel(t)
	var polls []*choirv1.PollRequest
	for _, rows := range []int{0, 200} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			s.Add(t, bad, 2)
			n := s.start(false)
			defer n.Close()
			afterPrivateJob(n.trainer)
			n.measure([]*choirv1.ReleaseRef{{Model: "toy", Version: 2}})
			s.offer(t, n, 2)
			polls = append(polls, n.request(nil))
		})
	}
	if !proto.Equal(polls[0], polls[1]) {
		t.Errorf("%v\n%v", polls[0], polls[1])
	}
}
