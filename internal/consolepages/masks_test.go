package consolepages

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func TestMaskedRoundsAreShown(t *testing.T) {
	s := site(t)
	never(t, page(t, s, "/jobs/purchase/runs/1"), "Secure aggregation groups of round")
	whole := state.Group{Members: []string{"a", "b", "c"}, Size: 3, Threshold: 3, Sharers: 7,
		Survivors: 7}
	short := state.Group{Members: []string{"d", "e", hostile, "g"}, Size: 4, Threshold: 3,
		Sharers: 15, Survivors: 3}
	rounds := s.state.Jobs["purchase"].Rounds
	rounds[2].Masks = &state.Masks{Void: true, Groups: []state.Group{whole}}
	rounds[3].Masks = &state.Masks{Step: choirv1.Step_STEP_INPUT,
		Groups: append(slices.Repeat([]state.Group{whole}, 99), short)}
	body := page(t, s, "/jobs/purchase/runs/1")
	want(t, page(t, s, "/jobs/purchase"), "step input")
	want(t, body, ">void<", "1 group, threshold 3, 3 of 3 survived",
		"100 groups, threshold 3, 299 of 301 survived", `data-name="Group">100<`, ", g</small>",
		"not yet", "80 more groups")
	never(t, body, hostile)
	if n := strings.Count(body, `data-name="Group"`); n != shownGroups {
		t.Errorf("%d groups are shown", n)
	}

	s.state.Policy.Masks = audit.Masks{HideAmong: 3, Colluders: 1}
	want(t, page(t, s, "/"), "masks: required, with at least hide_among 3 and colluders 1")

	s.state.Log = audit.NewLog([][]byte{
		audit.Encode(&audit.RoundOpened{Job: "j", Cohort: []string{"a", "b", "c", "d", "e"}}),
		audit.Encode(&audit.GroupsFixed{Job: "j", GroupOf: []uint32{1, 0, 1, 1, 1},
			Groups: []audit.GroupTerms{{Threshold: 3}}}),
		audit.Encode(&audit.RoundOpened{Job: "jj", Cohort: []string{"x"}}),
		audit.Encode(&audit.GroupsConfirmed{Job: "j", Survivors: []uint64{0b1101}})})
	want(t, page(t, s, "/records/1"), "Members by group", "a, c, d, e")
	want(t, page(t, s, "/records/3"), "Survivors by group", "a, d, e")
	want(t, page(t, s, "/records"), "j, round 0, 3 survivors")
}
