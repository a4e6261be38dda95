package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestCodeIsNeededUntilItsReleaseIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a")
		wantNeeded := func(when string, want ...string) {
			t.Helper()
			want = slices.Sorted(slices.Values(want))
			reply, err := nodes[0].at("c1").Poll(f.ctx(), &choirv1.PollRequest{HasTrainer: true,
				Resting: true, Protocol: protocol.Current})
			if got := reply.GetNeededCode().GetDigests(); !slices.Equal(got, want) {
				t.Fatalf("%s: %v, %v; want %v", when, got, err, want)
			}
		}
		var digests []string
		for _, name := range []string{"first", "job"} {
			files := trainercode.Of(map[string][]byte{trainercode.Script: []byte(name)})
			digests = append(digests, files.Digest())
			spec := algorithmJob(t, 1, fedavg.Settings{TrainerCode: trainercode.Spec{Files: files}})
			spec.Name = name
			spec.Protocol = protocol.Current
			f.submit(spec)
			wantNeeded("during a job", digests...)
			f.statistics(nodes)
			for range 2 { // training and evaluation
				for i, task := range f.tasks(nodes) {
					nodes[i].answer("c1", task, 1)
				}
			}
			f.wait("c1", "finished", func(s *state.State) bool { return s.Jobs[name].Ended() })
			wantNeeded("after a job", digests...)
		}
		_, err := choirv1.NewUpkeepClient(f.connect("c1", f.operator)).DeleteRelease(f.ctx(),
			&choirv1.DeleteReleaseRequest{Model: "toy", Version: 1})
		if err != nil {
			t.Fatal(err)
		}
		wantNeeded("without the first release", digests[1])
	})
}
