package federation

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// importBaskets gives every node customers who buy the items of one group, in three visits. The
// groups are the items that have the same remainder when divided by `groups`.
func (s *shops) importBaskets(customers, groups, firstDay int) {
	for _, name := range s.Nodes() {
		file := bytes.NewBufferString("customer,at,item\n")
		for i := range customers {
			customer, group := s.rng.Uint32(), s.rng.IntN(groups)
			for visit, k := range s.rng.Perm(12 / groups)[:3] {
				fmt.Fprintf(file, "c%d,%d,%d\n", customer, 86400*(firstDay+visit)+3600*i, 1+group+groups*k)
			}
		}
		_, err := s.Node(name).Store().Import(s.t.Context(), file,
			node.Source{Name: fmt.Sprint(s.rng.Uint64())})
		s.must(err)
	}
}

func (s *shops) wantRelated(release uint64, want ...int) {
	s.t.Helper()
	s.serves(far, release, time.Minute)
	got := output[string](s, s.ask(far, history("1")), 0)[:len(want)]
	for _, item := range want {
		if !slices.Contains(got, strconv.Itoa(item)) {
			s.t.Errorf("release %d relates %v to item 1, want %v: %s", release, got, want,
				s.job("job").Reason)
		}
	}
}

func TestRecurringBasketJob(t *testing.T) {
	tier.Long.Require(t)
	for name, protect := range map[string]func(*job.Description){
		"plain": func(*job.Description) {}, "masked": withMasks,
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.lines[far].Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 300 * time.Millisecond})
				s.importBaskets(80, 3, 9000)
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, protect,
					func(d *job.Description) { d.Recommend, d.Protocol = model.RecommendBaskets, 5 })})
				s.rests()
				s.wantRelated(1, 4, 7, 10)
				if status := s.rests(); status.Release != 1 {
					t.Errorf("the same rows gave release %d", status.Release)
				}
				s.importBaskets(400, 4, 9100)
				s.rests()
				s.wantRelated(2, 5, 9)
				s.importBaskets(3, 4, 9120) // too few for a measurable gain
				s.rests()
				s.wantRelated(3, 5, 9)
				s.stopJob()
			}, withPurchases)
		})
	}
}
