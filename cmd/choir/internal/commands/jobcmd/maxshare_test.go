package jobcmd

import (
	"strings"
	"testing"

	"choir.example/internal/job/weight"
	choirv1 "choir.example/proto/choir/v1"
)

func TestSharesSayWhatTheCapDoesNotLimit(t *testing.T) {
	for ppm, want := range map[uint32]string{
		500_000:           "a node contributes at most 50 %",
		980_000:           "the other nodes' row counts, and set policy.max_share on n1",
		weight.UnknownPPM: "its share of the masked sum in round 3 is unknown",
	} {
		masking := &choirv1.MaskingStatus{
			Groups: []*choirv1.GroupStatus{{Share: &choirv1.Share{Node: "n1", Ppm: ppm}}}}
		s := &choirv1.JobStatus{Rounds: []*choirv1.RoundStatus{{Round: 3, Masking: masking}}}
		got := strings.Join(newMaxShareView(s).text(), "\n")
		if !strings.Contains(got, want) || !strings.Contains(got,
			"the node must also set policy.max_share") {
			t.Errorf("%d millionths: %s", ppm, got)
		}
	}
}

func TestHeavyNodeThatLeftIsInNoSum(t *testing.T) {
	round := func(number uint64, left bool) *choirv1.RoundStatus {
		group := &choirv1.GroupStatus{Share: &choirv1.Share{Node: "n1", Ppm: 980_000}, HeaviestLeft: left}
		return &choirv1.RoundStatus{Round: number,
			Masking: &choirv1.MaskingStatus{Groups: []*choirv1.GroupStatus{group}}}
	}
	for want, rounds := range map[string][]*choirv1.RoundStatus{
		"n1 left round 2": {round(1, true), round(2, true)},
		"n1 can contribute 98 % of a masked sum in round 1": {round(1, false), round(2, true)},
	} {
		if got := newMaxShareView(&choirv1.JobStatus{Rounds: rounds}).text()[0]; !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
