package coordinator

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// agreed waits until all coordinators have the newest protocol in force.
func (f *testFederation) agreed() {
	f.t.Helper()
	for _, v := range f.voters {
		f.wait(v.Name, "the newest protocol is in force",
			func(s *state.State) bool { return s.Speaks() == protocol.Current })
	}
}

// A node whose version is too old for a job gets neither the job's tasks nor its release, and does
// not delay other nodes. The job's status shows the node's name and the reason.
func TestOldNodeIsLeftOutOfAJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		f.agreed()
		nodes := f.enrol("a", "b", "old")
		young, old := nodes[:2], nodes[2]
		old.speaks = protocol.Floor
		ask := func(n *testNode) *choirv1.PollReply {
			t.Helper()
			reply, err := n.at(f.leader()).Poll(f.ctx(),
				&choirv1.PollRequest{Roster: 1, Done: n.done, Protocol: n.speaks})
			if err != nil {
				t.Fatal(err)
			}
			return reply
		}
		ask(old) // the old node is present
		spec := testJob(t, 1)
		spec.Protocol, spec.MinimumCohort = protocol.Current, 2
		f.submit(spec)
		f.statistics(young)
		for i, task := range f.tasks(young) {
			if task.Protocol != protocol.Current {
				t.Errorf("the task wants an update of protocol %d", task.Protocol)
			}
			p := young[i].payload(task, 1)
			if i == 0 { // all of this node's coordinates were clipped, and none of the other's
				p.Cut.Coordinates = int64(len(p.Vectors[0]))
			}
			p.Cut.Updates = 1
			young[i].deliver(f.leader(), task, p)
		}
		r := f.round(f.leader(), 1, state.PhaseClosed)
		if len(r.Cohort) != 2 || r.Invites("old") || r.CutPPM != 500_000 {
			t.Errorf("round 1 invited %v and had %d millionths cut", r.Cohort, r.CutPPM)
		}
		job, err := f.operators().GetJob(f.ctx(), &choirv1.GetJobRequest{Name: "job"})
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("the node supports protocol version %d, but the job needs protocol "+
			"version %d; upgrade choir on the node", protocol.Floor, protocol.Current)
		if len(job.LeftOut) != 1 || job.LeftOut[0].Node != "old" || job.LeftOut[0].Reason != want {
			t.Errorf("left out: %v", job.LeftOut)
		}
		for i, task := range f.tasks(young) { // the evaluation round
			young[i].answer(f.leader(), task, 0)
		}
		f.wait(f.leader(), "released", func(s *state.State) bool { return len(s.Releases["toy"]) == 1 })
		if reply := ask(old); reply.Task != nil || len(reply.Releases) > 0 {
			t.Errorf("the old node is offered %v", reply)
		}
		if reply := ask(young[0]); len(reply.Releases) != 1 {
			t.Errorf("the new node is offered %v", reply)
		}
	})
}

// A round does not wait for a node that was selected and then downgraded to an older version.
func TestNodeThatBecameTooOldDeclines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a", "b")
		spec := testJob(t, 1)
		spec.Protocol = protocol.Current
		f.submit(spec)
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		nodes[0].answer("c1", tasks[0], 1)
		reply, err := nodes[1].at("c1").Poll(f.ctx(),
			&choirv1.PollRequest{Roster: 1, Protocol: protocol.Floor})
		if err != nil || reply.Task != nil {
			t.Fatalf("got %v, %v", reply, err)
		}
		f.round("c1", 1, state.PhaseClosed) // long before the round would time out
	})
}

// A feature of a protocol version cannot be used until all coordinators support that version.
func TestJobWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		spec := testJob(t, 1)
		spec.Protocol = protocol.Current + 1
		_, err := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec})
		if status.Code(err) != codes.InvalidArgument ||
			!strings.Contains(err.Error(),
				fmt.Sprintf("protocol is %d; expected 0 to %d", spec.Protocol, protocol.Current)) {
			t.Errorf("submitted: %v", err)
		}
	})
}

// A coordinator that is older than the protocol in force may not join, because it could not read
// the log.
func TestOldCoordinatorMayNotJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		key, issuer := newKey(t), newKey(t)
		req := &choirv1.JoinRequest{Name: "c9", Address: "127.0.0.1:9",
			PublicKey: key.Public().(ed25519.PublicKey), IssuerKey: issuer.Public().(ed25519.PublicKey)}
		req.Proof = seal.ProveJoin(key, req.TokenId, req.Name, req.Address, req.IssuerKey)
		_, err := choirv1.NewEnrolmentClient(f.connect("c1", nil)).Join(f.ctx(), req)
		if status.Code(err) != codes.InvalidArgument ||
			!strings.Contains(err.Error(), "install the version of choir that they run") {
			t.Errorf("joined: %v", err)
		}
	})
}
