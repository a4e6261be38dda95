package simulate

import (
	"math"
	"testing"

	"choir.example/simulate/partition"
)

func TestTestExamplesAreDividedInProportion(t *testing.T) {
	for _, p := range []partition.Settings{{Nodes: 4}, {Nodes: 40},
		{Kind: "dirichlet", Alpha: .5, Nodes: 10}} {
		x := small()
		x.Partition = p
		x.Cohort = CohortSettings{}
		trial, err := newTrial(x, RunConfig{})
		if err != nil {
			t.Fatal(err)
		}
		train, test := trial.data.Train.Y, trial.data.Test.Y
		perExample := map[float32]float64{} // test examples per training example, by class
		sizes := map[float32]float64{}
		for _, class := range train {
			sizes[class]++
		}
		for _, class := range test {
			perExample[class] += 1 / sizes[class]
		}
		for node, examples := range trial.testExamplesOfNodes() {
			excess := map[float32]float64{}
			for _, e := range examples {
				excess[test[e]]++
			}
			for _, e := range trial.parts[node] {
				excess[train[e]] -= perExample[train[e]]
			}
			total := 0.
			for class, n := range excess {
				total += n
				if math.Abs(n) >= 1 {
					t.Errorf("%+v: node %d has %+.1f examples of class %v", p, node, n, class)
				}
			}
			if math.Abs(total) > 1.5 {
				t.Errorf("%+v: node %d has %+.1f examples", p, node, total)
			}
		}
	}
}

func TestEqualNodesTakeTurnsInSmallClasses(t *testing.T) {
	owed := make([]float64, 3)
	var got [3]int
	for range 6 {
		for _, node := range largestRemainders(1, []holding{{0, 5}, {1, 5}, {2, 5}}, owed) {
			got[node]++
		}
	}
	if got != [3]int{2, 2, 2} {
		t.Errorf("the nodes have %v examples", got)
	}
}
