package node

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestDisclosedCardsNameEachNumber(t *testing.T) {
	card := &choirv1.LiveCard{First: []float32{1, 2, 3, 4, 5}, Second: []float32{.5, .6}}
	lines := modelDisclosures(&choirv1.ModelCondition{Model: "m", Metric: "rmse",
		Cards: []*choirv1.LiveCard{card}}, false)
	want := "model m, rmse of the federated model up to 1970-01-01: 1.000; baselines: mean 2.000, " +
		"seasonal naive 3.000, moving average of 1 step 4.000, moving average of 3 steps 5.000"
	if len(lines) != 2 || lines[0] != want {
		t.Errorf("%q", lines)
	}
}
