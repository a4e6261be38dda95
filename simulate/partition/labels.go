package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/config/setting"
)

// Labels is a partition that gives every node the examples of only a few labels (Li et al. 2022,
// §4.1, "#C = k"). The field `Each` is the number of labels per node.
//
// Node i gets label i modulo the number of classes. Its other labels are random, but unassigned
// labels are chosen first so that every label is used. The examples of a label are divided equally
// among the nodes that have that label.
type Labels struct{ Each int }

// Divide implements Partitioner.
func (l Labels) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if err := l.check(x, nodes); err != nil {
		return nil, err
	}
	holders := l.nodesByLabel(x.Classes, nodes, rng)
	parts := make([][]int32, nodes)
	for label, list := range byLabel(x, rng) {
		if len(list) < len(holders[label]) {
			return nil, setting.At("nodes",
				fmt.Errorf("label %d is assigned to %d nodes but has only %d examples; use about %d nodes, "+
					"or fewer labels per node",
					label, len(holders[label]), len(list), max(1, nodes*len(list)/len(holders[label]))))
		}
		for i, chunk := range splitEvenly(list, max(len(holders[label]), 1)) {
			if len(chunk) > 0 {
				node := holders[label][i]
				parts[node] = append(parts[node], chunk...)
			}
		}
	}
	return parts, nil
}

func (l Labels) check(x Examples, nodes int) error {
	minSize := (x.Classes + nodes - 1) / nodes
	switch {
	case x.Classes < 2:
		return errNoLabels
	case l.Each < 1 || l.Each > x.Classes:
		return setting.Errorf("labels", " is %d; expected %d to %d, the number of classes",
			l.Each, minSize,
			x.Classes)
	case l.Each < minSize:
		return setting.At("labels",
			fmt.Errorf("%d labels for each of %d nodes cannot cover all %d classes; use at least %d "+
				"labels per node", l.Each, nodes, x.Classes, minSize))
	}
	return nil
}

// nodesByLabel assigns labels to nodes, and returns the sorted node indices for each label.
func (l Labels) nodesByLabel(classes, nodes int, rng *rand.Rand) [][]int {
	holders, mine := make([][]int, classes), make([][]bool, nodes)
	take := func(node, label int) {
		mine[node][label] = true
		holders[label] = append(holders[label], node)
	}
	for node := range nodes {
		mine[node] = make([]bool, classes)
		take(node, node%classes)
	}
	for range l.Each - 1 {
		for node := range nodes {
			free := func(nobody bool) (labels []int) {
				for label := range classes {
					if !mine[node][label] && (!nobody || len(holders[label]) == 0) {
						labels = append(labels, label)
					}
				}
				return labels
			}
			labels := free(true)
			if len(labels) == 0 {
				labels = free(false)
			}
			take(node, labels[rng.IntN(len(labels))])
		}
	}
	for _, list := range holders {
		slices.Sort(list)
	}
	return holders
}
