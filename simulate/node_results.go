package simulate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/eval"
)

// NodeResults holds the metrics of the result's models on each node.
type NodeResults struct {
	Examples NodeExamples `json:"examples"`
	// Metric is the name of the metric that Summaries describes: the accuracy of a classifier, or
	// else the task's primary metric.
	Metric        string `json:"metric"`
	LowerIsBetter bool   `json:"lower_is_better,omitempty"`
	// Summaries holds the spread of Metric over the nodes, by model.
	Summaries map[string]Spread `json:"summaries"`
	Rows      []NodeResult      `json:"rows"` // ordered by model, and then by node
	// EvaluatorMetrics names the rows' metrics that come from an evaluator's task.metrics.
	EvaluatorMetrics []string `json:"evaluator_metrics,omitempty"`
}

// NodeExamples identifies the examples on which the nodes are evaluated.
type NodeExamples string

// Values of NodeExamples.
const (
	HoldoutExamples   NodeExamples = "holdout"   // held out of each node's training examples
	ClientExamples    NodeExamples = "clients"   // the test examples of each node's clients
	DividedExamples   NodeExamples = "divided"   // the test set, divided like the nodes' labels
	EvaluatorExamples NodeExamples = "evaluator" // those of the trainer's evaluator
)

// Values of NodeResult.Model.
const (
	FederatedModel = "federated"
	// PersonalModel has personal layers, is fine-tuned, or comes from Experiment.Personalise.
	PersonalModel = "personal"
	// ServedModel comes from Experiment.Personalise, in a run that has other personal models too.
	ServedModel = "served"
)

// NodeResult holds the metrics of one model on one node.
type NodeResult struct {
	// Node is empty in the row for the test examples of clients that no node holds.
	Node   string `json:"node"`
	Client string `json:"client,omitempty"` // names of the node's clients, if the data has any
	Model  string `json:"model"`
	// TrainExamples is 0 if only the trainer knows the number.
	TrainExamples int `json:"train_examples,omitempty"`
	TestExamples  int `json:"test_examples"`
	// Metrics holds finite values by name. It is nil if the node has no test examples.
	Metrics map[string]float64 `json:"metrics,omitempty"`
}

// Spread summarises a metric across nodes, giving each node equal weight.
type Spread struct {
	Mean      float64 `json:"mean"`
	Deviation float64 `json:"deviation"` // standard deviation
	Variance  float64 `json:"variance"`  // population variance
	Worst     float64 `json:"worst"`
	// WorstTenth and BestTenth are means over a tenth of the nodes; see NodeResults.WorstTenth.
	WorstTenth float64 `json:"worst_tenth"`
	BestTenth  float64 `json:"best_tenth"`
}

// spreadOf summarises values that are sorted from worst to best. They must not be empty.
func spreadOf(values []float64) Spread {
	n := tenthOf(len(values))
	mean, deviation := eval.MeanStdDev(values)
	worst, _ := eval.MeanStdDev(values[:n])
	best, _ := eval.MeanStdDev(values[len(values)-n:])
	return Spread{Mean: mean, Deviation: deviation, Variance: deviation * deviation,
		Worst: values[0], WorstTenth: worst, BestTenth: best}
}

// tenthOf returns a tenth of n, rounded down. It returns at least 1, unless n is 0.
func tenthOf(n int) int { return min(n, max(1, n/10)) }

// Models returns the models that have rows, in the order of the rows. n may be nil.
func (n *NodeResults) Models() (models []string) {
	if n == nil {
		return nil
	}
	for _, row := range n.Rows {
		models = appendNew(models, row.Model)
	}
	return models
}

// Ranked returns a model's rows for the nodes that have Metric, from worst to best.
func (n *NodeResults) Ranked(model string) (rows []NodeResult) {
	for _, row := range n.Rows {
		if _, ok := row.Metrics[n.Metric]; ok && row.Model == model && row.Node != "" {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b NodeResult) int {
		if n.LowerIsBetter {
			return cmp.Compare(b.Metrics[n.Metric], a.Metrics[n.Metric])
		}
		return cmp.Compare(a.Metrics[n.Metric], b.Metrics[n.Metric])
	})
	return rows
}

// Values returns Metric for each of the rows that Ranked returns.
func (n *NodeResults) Values(model string) (values []float64) {
	for _, row := range n.Ranked(model) {
		values = append(values, row.Metrics[n.Metric])
	}
	return values
}

// WorstTenth returns the first tenth of the rows that Ranked returns, rounded down, but at least
// one row if there are any.
func (n *NodeResults) WorstTenth(model string) []NodeResult {
	rows := n.Ranked(model)
	return rows[:tenthOf(len(rows))]
}

// Ascending returns the same rows summarised by another metric, whose lowest values count as worst.
func (n *NodeResults) Ascending(metric string) *NodeResults {
	other := &NodeResults{Examples: n.Examples, Metric: metric, Rows: n.Rows}
	other.summarise()
	return other
}

// summarise sets Summaries from the rows.
func (n *NodeResults) summarise() {
	n.Summaries = map[string]Spread{}
	for _, model := range n.Models() {
		if values := n.Values(model); values != nil {
			n.Summaries[model] = spreadOf(values)
		}
	}
}

// correctOf returns the number of correct predictions, without rounding error if that is whole. A
// Flower client's accuracy need not stand for a whole number.
func correctOf(examples, accuracy float64) float64 {
	correct := float64(examples * accuracy)
	if whole := math.Round(correct); whole/examples == accuracy {
		return whole
	}
	return correct
}

// PersonalMetrics returns the metrics whose names start with "personal.". It returns nil if no node
// has a personal model with an accuracy or an RMSE. n may be nil.
func (n *NodeResults) PersonalMetrics() map[string]float64 {
	if n == nil {
		return nil
	}
	var examples, correct, squares float64
	for _, row := range n.Rows {
		if _, ok := row.Metrics[n.Metric]; ok && row.Model == PersonalModel && row.Node != "" {
			weight := float64(row.TestExamples)
			examples += weight
			correct += correctOf(weight, row.Metrics[accuracyMetric])
			squares += weight * row.Metrics["rmse"] * row.Metrics["rmse"]
		}
	}
	if n.Metric == "rmse" && examples > 0 {
		return map[string]float64{"personal.rmse": math.Sqrt(squares / examples)}
	}
	own := n.Ascending(accuracyMetric)
	s, ok := own.Summaries[PersonalModel]
	if !ok {
		return nil
	}
	// Weight all test examples equally, so that the result is comparable with a test accuracy.
	metrics := map[string]float64{"personal.accuracy": correct / examples,
		"personal.deviation": s.Deviation, "personal.worst": s.Worst}
	if n.Examples == HoldoutExamples {
		metrics["personal.accuracy"] = s.Mean
		metrics["personal.global_accuracy"] = own.Summaries[FederatedModel].Mean
	}
	return metrics
}

// nodeColumns are the columns that NodeCSVRows always has.
var nodeColumns = []string{"node", "client", "model", "train_examples", "test_examples"}

// NodeCSVRows returns a header, and the cells of each row. The metrics come last, sorted by name.
// Unknown values are left empty.
func NodeCSVRows(rows []NodeResult) [][]string {
	all := map[string]float64{}
	for _, row := range rows {
		maps.Copy(all, row.Metrics)
	}
	names := slices.Sorted(maps.Keys(all))
	table := [][]string{slices.Concat(nodeColumns, names)}
	for _, row := range rows {
		trained := ""
		if row.TrainExamples > 0 {
			trained = strconv.Itoa(row.TrainExamples)
		}
		cells := []string{row.Node, row.Client, row.Model, trained, strconv.Itoa(row.TestExamples)}
		for _, name := range names {
			cell := ""
			if v, ok := row.Metrics[name]; ok {
				cell = strconv.FormatFloat(v, 'g', -1, 64)
			}
			cells = append(cells, cell)
		}
		table = append(table, cells)
	}
	return table
}
