package coordinator

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewOfOne returns the scalars of a node whose twelve validation rows have a loss of half a nat.
func reviewOfOne(t *testing.T) []int64 {
	own := review.NodeReview{Ages: make([][review.Bands]eval.Sample, 1),
		Columns: make([]int64, review.ColumnsLen(testSchema(t)))}
	for range 12 {
		own.Ages[0][review.Bands-1].Add(.5)
	}
	return own.Scalars(false)
}

// Some of the three nodes are older and send no review. Their updates are counted, but they do not
// count towards the minimum cohort that hides each node's review.
func TestOlderNodesCountAsZerosInAReview(t *testing.T) {
	t.Parallel()
	for _, newer := range []int{2, 1} {
		synctest.Test(t, func(t *testing.T) {
			f := startFederation(t, 1)
			nodes := f.enrol("a", "b", "c")
			f.wait("c1", "protocol 4", func(s *state.State) bool { return s.Speaks() >= protocol.V4 })
			for _, n := range nodes[:newer] {
				n.speaks = protocol.V4
			}
			spec := testJob(t, 1)
			spec.MinimumCohort = 2
			f.submit(spec)
			for range 3 {
				for i, task := range f.tasks(nodes) {
					p := nodes[i].payload(task, 1000)
					if len(task.Reviewed) > 0 && i < newer {
						p.Scalars = reviewOfOne(t)
					}
					nodes[i].deliver("c1", task, p)
				}
			}
			s := f.wait("c1", "the end", func(s *state.State) bool { return s.Jobs["job"].Ended() })
			j := s.Jobs["job"]
			if j.State != state.JobFinished || j.Closed(2).Count != 3 || (j.Review != nil) != (newer == 2) {
				t.Fatalf("%d newer nodes: %s, %d updates, review %+v", newer, j.State, j.Closed(2).Count,
					j.Review)
			}
			if m, ok := j.WinnerReview(j.MustSpec()); ok != (newer == 2) || ok && (j.Review.Nodes != 2 ||
				m.Ages[review.Bands-1].Count != 24 ||
				math.Ldexp(m.Ages[review.Bands-1].Mean(), int(j.Review.Exponent)) != .5) {
				t.Errorf("review %+v", j.Review)
			}
		})
	}
}

func TestAnImpossibleReviewIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		node := f.enrol("a")[0]
		f.wait("c1", "protocol 4", func(s *state.State) bool { return s.Speaks() >= protocol.V4 })
		f.submit(testJob(t, 1))
		node.answer("c1", node.poll("c1"), 0)
		node.answer("c1", node.poll("c1"), 1000)
		task := node.poll("c1")
		for want, change := range map[string]func(*fedavg.Payload){
			"scalars; expected":       func(p *fedavg.Payload) { p.Scalars = p.Scalars[1:] },
			"row count (age band 1)":  func(p *fedavg.Payload) { p.Scalars[0] = 1 },
			"2^23 times the update's": func(p *fedavg.Payload) { p.Scalars[1] = math.MaxInt64 },
		} {
			p := node.payload(task, 0)
			p.Scalars = reviewOfOne(t)
			change(p)
			envelope, digest := node.sealed(task, p)
			_, err := node.upload(t.Context(), "c1", task.Key, envelope, digest)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	})
}

// With a review, an older node's masked update would differ in length from those of its peers.
func TestAMaskedRoundWithAnOlderNodeHasNoReview(t *testing.T) {
	for speaks, want := range map[uint32][]uint32{protocol.V3: nil, protocol.V4: {0}} {
		t.Run("", func(t *testing.T) {
			withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
				spec := maskedJob(t, 1, model.Architecture{Name: "mlp", Hidden: []int{2}})
				spec.Publish = ""
				f.nodes[0].before = func(s *maskedSession, _ choirv1.Step, _ []byte) error {
					s.speaks = speaks // change the version after the fixed sets have formed
					return nil
				}
				f.begin(spec)
				j := f.until("the evaluation", func(j *state.Job) bool { return j.Closed(2) != nil })
				if r := j.Closed(2); !slices.Equal(r.Reviewed, want) || r.Count != 3 || j.Grouping == 0 {
					t.Errorf("with a node of protocol %d, %d updates review %v", speaks, r.Count, r.Reviewed)
				}
			})
		})
	}
}
