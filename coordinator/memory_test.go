package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// withMemory restarts a coordinator with a different memory limit.
func (f *testFederation) withMemory(name, size string) {
	m := f.kill(name)
	m.cfg.Memory = size
	f.restart(m)
	f.leader()
}

func TestJobTooLargeIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.withMemory("c1", "1GiB")
		median := algorithmJob(t, 1, fedavg.Settings{Robust: fedavg.RobustSettings{Rule: "median"},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{1000, 1000}}})
		median.Goal = 1000
		for want, spec := range map[string]*choirv1.JobSpec{
			"train a smaller model": testJob(t, 1, 8000, 8000),
			"reduce the job's goal, because the aggregation rule keeps all 1000 u": median,
		} {
			_, err := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec})
			if text := status.Convert(err).Message(); status.Code(err) != codes.FailedPrecondition ||
				!strings.Contains(text, "MiB of memory on a coordinator, but c1 has 1024MiB") ||
				!strings.Contains(text, want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		median.Goal = 10
		f.submit(median)

		// A pushed model's file counts towards the memory limit from its first chunk onwards.
		push, err := choirv1.NewRolloutsClient(f.connect("c1", f.operator)).Push(f.ctx())
		if err != nil {
			t.Fatal(err)
		}
		_ = push.Send(&choirv1.PushRequest{Body: &choirv1.PushRequest_Job{
			Job: &choirv1.SubmitJobRequest{Spec: testJob(t, 1)}}})
		_ = push.Send(&choirv1.PushRequest{Body: &choirv1.PushRequest_Model{
			Model: &choirv1.BlobChunk{Total: 500 << 20, Data: []byte{1}}}})
		if _, err := push.CloseAndRecv(); status.Code(err) != codes.FailedPrecondition {
			t.Errorf("push: %v", err)
		}
	})
}

// A coordinator that restarts with too little memory ends the job, even during an open round, and
// reports the sizes involved. With more memory the job can continue.
func TestJobTooLargeAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("n1")
		f.submit(testJob(t, 1, 1000, 1000))
		f.tasks(nodes)
		f.withMemory("c1", "96MiB")
		j := f.wait("c1", "the end", func(s *state.State) bool {
			return s.Jobs["job"] != nil &&
				s.Jobs["job"].Ended()
		}).Jobs["job"]
		if j.State != state.JobFailed || !strings.Contains(j.Reason, "but c1 has 96MiB") {
			t.Fatalf("%s: %s", j.State, j.Reason)
		}
		f.withMemory("c1", "1GiB")
		if _, err := f.operators().ControlJob(f.ctx(),
			&choirv1.ControlJobRequest{Name: "job", Action: state.ActionContinue}); err != nil {
			t.Fatal(err)
		}
		f.statistics(nodes)
	})
}

// A follower with too little memory for a job redirects that job's updates to other coordinators.
func TestSmallFollowerTakesNoUpdates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		small := "c1"
		if f.leader() == small {
			small = "c2"
		}
		f.withMemory(small, "96MiB")
		n := f.enrol("n1")[0]
		if _, err := choirv1.NewOperatorsClient(f.connect(f.leader(), f.operator)).SubmitJob(f.ctx(),
			&choirv1.SubmitJobRequest{Spec: testJob(t, 1, 1000, 1000)}); err != nil {
			t.Fatal(err)
		}
		task := n.poll(f.leader())
		envelope, digest := n.sealed(task, n.payload(task, 0))
		f.eventually("the figures", func() bool {
			_, err := n.upload(f.ctx(), small, task.Key, envelope, digest)
			return status.Code(err) == codes.Unavailable && strings.Contains(err.Error(), "has 96MiB")
		})
		n.answer(f.leader(), task, 0)
	})
}
