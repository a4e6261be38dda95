package tryout

import (
	"strings"
	"testing"

	"choir.example/internal/present/names"
)

func TestThePageCountsSignificantGainsApart(t *testing.T) {
	m := &Model{}
	for _, low := range []float64{-1, -1, .5} {
		m.Nodes = append(m.Nodes, Node{Improves: true, Gain: &Gain{Value: 1, Low: &low, High: new(3.)}})
	}
	if m.NodesAhead() != "3 of 3" || m.NodesClearlyAhead() != 1 {
		t.Error(m.NodesAhead(), m.NodesClearlyAhead())
	}
}

func TestThePageNamesTheFileOfAShortenedName(t *testing.T) {
	r := &Result{nodePerFile: true}
	for _, shop := range []string{"North", "北京店", "北京市朝阳区建国门外大街国贸商城旗舰店一号店"} {
		r.files = append(r.files, File{Node: names.ID(shop), Path: "in/" + shop + ".csv"})
	}
	if notes := r.ShortenedNames(); len(notes) != 1 || !strings.HasSuffix(notes[0], "一号店.csv.") {
		t.Error(notes)
	}
}
