package federation

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
)

// equation states the sum of some nodes' values.
type equation struct {
	nodes []string
	sum   []int64
}

// solve returns the values of each node that the equations determine. It uses Gauss-Jordan
// elimination with exact fractions: a node is determined if it is the only node in a row of the
// reduced matrix. Contradictory equations are an error.
func solve(equations []equation) (map[string][]int64, error) {
	var nodes []string
	for _, e := range equations {
		nodes = append(nodes, e.nodes...)
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	reduced := map[int]matrixRow{} // keyed by pivot column
	for _, e := range equations {
		row := rowOf(e, nodes)
		for pivot, other := range reduced {
			row.eliminate(pivot, other)
		}
		pivot := slices.IndexFunc(row, nonzero)
		if pivot >= len(nodes) {
			return nil, fmt.Errorf("the sum of %v contradicts earlier ones", e.nodes)
		}
		if pivot < 0 {
			continue
		}
		row.divide(pivot)
		for _, other := range reduced {
			other.eliminate(pivot, row)
		}
		reduced[pivot] = row
	}
	solved := map[string][]int64{}
	for pivot, row := range reduced {
		if slices.ContainsFunc(row[pivot+1:len(nodes)], nonzero) {
			continue
		}
		for _, x := range row[len(nodes):] {
			if !x.IsInt() {
				return nil, fmt.Errorf("a number of %s would be %v", nodes[pivot], x)
			}
			solved[nodes[pivot]] = append(solved[nodes[pivot]], x.Num().Int64())
		}
	}
	return solved, nil
}

// matrixRow holds a coefficient for each node, followed by the sums.
type matrixRow []*big.Rat

func rowOf(e equation, nodes []string) (row matrixRow) {
	for _, node := range nodes {
		row = append(row, new(big.Rat))
		if slices.Contains(e.nodes, node) {
			row[len(row)-1].SetInt64(1)
		}
	}
	for _, x := range e.sum {
		row = append(row, big.NewRat(x, 1))
	}
	return row
}

func nonzero(x *big.Rat) bool { return x.Sign() != 0 }

// eliminate makes a column zero by subtracting a multiple of a row that has 1 there.
func (r matrixRow) eliminate(column int, by matrixRow) {
	factor := new(big.Rat).Set(r[column])
	for i := 0; i < len(r) && nonzero(factor); i++ {
		r[i].Sub(r[i], new(big.Rat).Mul(factor, by[i]))
	}
}

// divide scales the row so that the given column is 1.
func (r matrixRow) divide(column int) {
	divisor := new(big.Rat).Set(r[column])
	for _, x := range r {
		x.Quo(x, divisor)
	}
}

// The nodes a to e have the numbers 1, 2, 4, 8 and 16.
func TestSolve(t *testing.T) {
	for want, sums := range map[string]map[string]int64{
		"map[] <nil>":      {"abc": 7, "de": 24, "abcde": 31},
		"map[d:[8]] <nil>": {"abcd": 15, "abc": 7},
		// No two of these sets differ by exactly one node.
		"map[a:[1] b:[2] c:[4] d:[8]] <nil>": {"abc": 7, "abd": 11, "acd": 13, "bcd": 14},
		"map[e:[16]] <nil>":                  {"ab": 3, "cd": 12, "abcde": 31},
	} {
		var equations []equation
		for nodes, sum := range sums {
			equations = append(equations, equation{strings.Split(nodes, ""), []int64{sum}})
		}
		if got := fmt.Sprint(solve(equations)); got != want {
			t.Errorf("%v gives %s, want %s", sums, got, want)
		}
	}
	ab := []string{"a", "b"}
	if got, err := solve([]equation{{ab, []int64{3}}, {ab, []int64{4}}}); err == nil {
		t.Errorf("a contradiction gives %v", got)
	}
}

// Under protocol 3, the curious coordinator obtained these sums of validation rows and labels from
// a job with sampled cohorts. No two cohorts differ by exactly one node, yet together the sums
// reveal the values of all ten nodes.
func TestSolveSumsOfProtocol3(t *testing.T) {
	var equations []equation
	for nodes, sum := range map[string][]int64{
		"cdefg": {236, -23826040}, "bdefg": {207, -28573157}, "acdfg": {227, -19221553},
		"acefg": {242, -22843338}, "dfgij": {167, -17368174}, "abfij": {169, -22352207},
		"acdhj": {200, -18348687}, "bcgij": {165, -19858130}, "dghi": {125, -8444920},
		"abcdi": {196, -20985187}, "bghij": {137, -17141072}, "befi": {154, -21750367},
	} {
		equations = append(equations, equation{strings.Split(nodes, ""), sum})
	}
	const want = "map[a:[47 -3856474] b:[29 -8329001] c:[58 -3581884] d:[41 -4839176] " +
		"e:[56 -8460961] f:[48 -4581753] g:[33 -2362266] h:[30 -864826] i:[21 -378652] " +
		"j:[24 -5206327]] <nil>"
	if got := fmt.Sprint(solve(equations)); got != want {
		t.Errorf("got %s, want the nodes' own %s", got, want)
	}
}
