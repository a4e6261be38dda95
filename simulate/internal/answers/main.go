// Command answers prints the predictions of the federated model and of the personal model for each
// test row of an experiment. It is used by bench/defaults.py. The label must be boolean or numeric.
// The data must have a column called "node", which names the node that holds each row.
//
//	go run ./simulate/internal/answers -model model.safetensors -train train.csv -test test.csv
//
// The output is one JSON object with three lists, in the order of the test rows: "node", "shared"
// (the federated model's predictions) and "served" (the personal models' predictions).
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// predictions is the command's output. Each list has one entry per test row. A prediction is a
// probability for a boolean label, and the predicted value for a numeric label.
type predictions struct {
	Node   []string  `json:"node"`
	Shared []float64 `json:"shared"`
	Served []float64 `json:"served"`
}

func main() {
	log.SetFlags(0)
	files := dataset.DataSettings{Schema: "the model's", By: "node"}
	path := flag.String("model", "", "model file written by choir simulate run")
	flag.StringVar(&files.Path, "train", "", "the experiment's data.path")
	flag.StringVar(&files.Test, "test", "", "the experiment's data.test")
	seed := flag.Uint64("seed", 0, "the experiment's seed")
	flag.Parse()
	if err := run(context.Background(), *path, files, *seed); err != nil {
		log.Fatalf("answers: error: %v", err)
	}
}

func run(ctx context.Context, path string, files dataset.DataSettings, seed uint64) error {
	body, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	m, err := model.Decode(body)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if !personal.SupportsModel(m) || m.Schema.LabelColumn().Kind == schemas.Category {
		return fmt.Errorf("%s is not a tabular model with a boolean or numeric label", path)
	}
	loader := dataset.Loader{
		Schema: func(string) (*schemas.Schema, error) { return m.Schema.WithInputs("") }}
	d, err := loader.LoadRows(files, seed)
	if err != nil {
		return err
	}
	all, err := predict(ctx, m, d)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(all)
}

// predict personalises the model on each node's rows. It then predicts each test row with the
// federated model and with the personal model of the row's node.
func predict(ctx context.Context, m *model.Model, d *dataset.Dataset) (all predictions, err error) {
	p, validation := m.Predictor(), byNode(d.ValidationRows, d.ValidationOwners)
	// `adjust` has one function for each node with training rows. The function converts the
	// federated model's predictions to those of the node's personal model.
	adjust := map[int32]func([]schemas.Row, []float32){}
	for node, train := range byNode(d.TrainRows, d.Columns[d.Natural]) {
		own, err := personal.Adapt(ctx, m, p, train, validation[node])
		if err != nil {
			return all, fmt.Errorf("adapt to node %s: %w", d.GroupName(d.Natural, node), err)
		}
		adjust[node] = own.Adjust
	}
	value := m.Statistics.Value
	if m.Schema.LabelColumn().Kind == schemas.Boolean {
		value = model.Probability
	}
	for i, node := range d.TestOwners {
		shared, _ := personal.Predict(m, p, d.TestRows[i:i+1], nil)
		served, _ := personal.Predict(m, p, d.TestRows[i:i+1], adjust[node])
		all.Node = append(all.Node, d.GroupName(d.Natural, node))
		all.Shared = append(all.Shared, value(shared[0]))
		all.Served = append(all.Served, value(served[0]))
	}
	return all, nil
}

func byNode(rows []schemas.Row, owners []int32) map[int32][]schemas.Row {
	rowsByNode := map[int32][]schemas.Row{}
	for i, node := range owners {
		rowsByNode[node] = append(rowsByNode[node], rows[i])
	}
	return rowsByNode
}
