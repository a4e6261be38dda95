package simulate

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/simulate/partition"
)

// nodeExamples identifies the examples on which the run evaluates its nodes.
func (t *trial) nodeExamples() NodeExamples {
	switch {
	case t.holdout != nil:
		return HoldoutExamples
	case t.exp.usesTrainerData():
		return EvaluatorExamples
	case t.divideTestSet().byClient:
		return ClientExamples
	}
	return DividedExamples
}

// lacksTestOwners reports whether the nodes are real clients whose test examples are unknown.
func (t *trial) lacksTestOwners() bool {
	_, byColumn := t.partitioner.(partition.Column)
	return byColumn && !t.divideTestSet().byClient
}

// testExamplesOfNodes returns the indices of each node's test examples.
func (t *trial) testExamplesOfNodes() [][]int32 { return t.divideTestSet().parts[:len(t.parts)] }

// testDivision assigns the test examples to nodes.
type testDivision struct {
	// parts holds the indices of each node's examples. It ends with one more element, for the
	// examples of clients that no node holds.
	parts    [][]int32
	byClient bool
}

// divideTestSet gives each node its clients' test examples. If no node has any, it divides the test
// set like the nodes' labels.
func (t *trial) divideTestSet() *testDivision {
	if t.testDivision != nil {
		return t.testDivision
	}
	nodes := t.nodesOfClients(t.data.TestRows, t.data.TestOwners)
	d := &testDivision{parts: make([][]int32, len(t.parts)+1),
		byClient: slices.ContainsFunc(nodes, func(node int) bool { return node < len(t.parts) })}
	if !d.byClient {
		nodes = t.apportion(t.data.Test.Y[:t.data.Test.Len()])
	}
	for i, node := range nodes {
		if t.distorter != nil {
			node = i % len(t.parts) // see distortTest
		}
		d.parts[node] = append(d.parts[node], int32(i))
	}
	t.testDivision = d
	return d
}

// nodesOfClients returns the node that holds the client of each validation or test example, or the
// number of nodes if no node does. A client is a value of the column that partitions the data. The
// result is nil if there is no such column, or if neither rows nor owners have its values.
func (t *trial) nodesOfClients(rows []schemas.Row, owners []int32) []int {
	d := t.data
	by, isColumn := t.partitioner.(partition.Column)
	var train, clients []int32
	switch {
	case t.partitionedByOwner():
		train = d.Columns[d.Natural]
		clients = owners
	case isColumn && d.TrainRows != nil && rows != nil:
		if groups := d.Schema.Groups(slices.Concat(d.TrainRows, rows))[by.Name]; groups != nil {
			train = groups[:len(d.TrainRows)]
			clients = groups[len(d.TrainRows):]
		}
	}
	if clients == nil {
		return nil
	}
	held := map[int32]bool{}
	for _, part := range t.parts {
		for _, example := range part {
			held[train[example]] = true
		}
	}
	nodes := t.nodesByGroup(train, clients)
	for i, client := range clients {
		if !held[client] {
			nodes[i] = len(t.parts)
		}
	}
	return nodes
}
