package rollout

import "testing"

func TestBasis(t *testing.T) {
	for want, got := range map[string]string{
		"":                           DescribeEvaluationData(0, 0, true),
		"measured on 40 public rows": DescribeEvaluationData(0, 40, false),
		"measured on all 80 validation rows of 2 nodes":         DescribeEvaluationData(2, 80, false),
		"measured on the newest 320 validation rows of 8 nodes": DescribeEvaluationData(8, 320, true),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
