package review

import (
	"slices"
	"testing"

	"choir.example/internal/eval"
)

func TestHideNodes(t *testing.T) {
	r := &Review{CheckedRows: 500,
		Columns: []Column{{Name: "total", LeftOutValues: 2, Beyond: 60}, {Name: "km", Beyond: 20},
			{Name: "offer", LeftOutValues: 3}},
		Models: []Model{{Gain: eval.Moments{Count: 100}, WorseNodes: 1, WorseRows: 50},
			{Gain: eval.Moments{Count: 100}, WorseNodes: 1, WorseRows: 51}}}
	r.HideNodes()
	want := []Column{{Name: "offer", LeftOutValues: 3}, {Name: "total", LeftOutValues: 2},
		{Beyond: 60}}
	if !slices.Equal(r.Columns, want) || r.Models[0].WorseRows != 0 || r.Models[1].WorseRows != 100 {
		t.Errorf("%+v", r)
	}
	var p Past
	p.Review = r
	plan, ok := p.statisticsTrial(1)
	if !ok || plan.Why != "the statistics no longer fit the rows" {
		t.Errorf("the renewal is %+v", plan)
	}
}
