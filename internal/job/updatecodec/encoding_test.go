package updatecodec

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"choir.example/fedavg"
)

// Every encoding gives the same sum for the same updates, and stays within its size limit.
func TestEncodingsAddUpAlike(t *testing.T) {
	const n = 200_000 // every second value is zero, the worst case for run-length coding
	vector := slices.Repeat([]int32{0, -fedavg.MaxQ}, n/2)
	var sums []*fedavg.Sum
	for _, sparse := range []bool{false, true} {
		shape := fedavg.Shape{Vectors: []int{n}, Scalars: 1, WeightCap: 9, Sparse: sparse}
		e := Plain(shape)
		sum := e.NewSum()
		for _, weight := range []int64{2, 3} {
			u := &fedavg.Update{Vectors: [][]int32{vector}, Scalars: []int64{7}, Weight: weight}
			payload, err := Of(shape).Encode(fedavg.Header{Node: "n"}, u)
			if err != nil || int64(len(payload)) > e.Limit() {
				t.Fatalf("%d bytes, limit %d: %v", len(payload), e.Limit(), err)
			}
			p, err := sum.AddFrom(bytes.NewReader(payload), int64(len(payload)))
			if err != nil || p.Sparse != sparse {
				t.Fatalf("sparse %v: %v", sparse, err)
			}
		}
		sums = append(sums, PlainSum(sum))
	}
	if s := sums[0]; s.Vectors[0][1] != -5*fedavg.MaxQ || s.Scalars[0] != 14 ||
		!reflect.DeepEqual(s, sums[1]) {
		t.Error("the sums are wrong, or differ")
	}
}

func TestNothingLeavesThatCoordinatorsRefuse(t *testing.T) {
	e := Of(fedavg.Shape{Vectors: []int{2}, WeightCap: 1})
	for name, u := range map[string]*fedavg.Update{
		"length": {Vectors: [][]int32{{1}}, Weight: 1},
		"weight": {Vectors: [][]int32{{1, 2}}, Weight: 2},
		"value":  {Vectors: [][]int32{{1, fedavg.MaxQ + 1}}, Weight: 1},
	} {
		if _, err := e.Encode(fedavg.Header{}, u); err == nil {
			t.Errorf("a wrong %s was encoded", name)
		}
	}
}
