package internal_test

import (
	"slices"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/internal/present/groups"
)

func TestSummary(t *testing.T) {
	type status = choirv1.MaskingStatus
	type list = []*choirv1.GroupStatus
	counted := &choirv1.GroupStatus{Threshold: 26, Members: 50, Survivors: 48, Counted: true}
	lost := &choirv1.GroupStatus{Threshold: 27, Members: 51, Survivors: 20}
	fresh := &choirv1.GroupStatus{Threshold: 6, Members: 9}
	for _, c := range []struct {
		status *status
		want   string
	}{
		{nil, ""},
		{&status{Step: choirv1.Step_STEP_KEYS}, ""},
		{&status{Step: choirv1.Step_STEP_SHARES, Groups: list{fresh}}, "1 group, threshold 6, 9 members"},
		{&status{Groups: list{fresh}}, "1 group, threshold 6, 0 of 9 survived"},
		{&status{Groups: list{counted, lost}},
			"1 of 2 groups counted, thresholds 26 to 27, 68 of 101 survived"},
		{&status{Groups: slices.Repeat(list{counted}, 200)},
			"200 groups, threshold 26, 9600 of 10000 survived"},
	} {
		if got := groups.Of(c.status).Summary(); got != c.want {
			t.Errorf("%v: %q, want %q", c.status, got, c.want)
		}
	}
}
