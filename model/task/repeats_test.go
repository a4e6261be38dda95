package task_test

import (
	"compress/gzip"
	"encoding/csv"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
)

// Counts from 90% of the customers in the Online Retail data set predict the purchases of the other
// 10%.
func TestRepeatsOnRetail(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.Open(filepath.Join(dir, "online-retail", "purchases.csv.gz"))
	check(err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	check(err)
	lines, err := csv.NewReader(text).ReadAll()
	check(err)
	schema := (&samples.Purchases{Items: make([]string, 3659)}).Schema(20)
	parts := map[bool][]schemas.Row{} // the key is true for held-out rows
	for order, line := range lines[1:] {
		customer, _ := strconv.Atoi(line[0])
		item, _ := strconv.Atoi(line[4])
		row := make(schemas.Row, schema.Values())
		row[0], row[1], row[2] = float64(customer+1), float64(order), float64(item+1)
		parts[customer%10 == 0] = append(parts[customer%10 == 0], row)
	}
	schema.Gather(parts[false])
	schema.Gather(parts[true])
	held, hits := parts[true], map[bool]float64{}
	for _, repeats := range []bool{false, true} {
		spec, err := model.Head{Recommend: model.RecommendCounts, Repeats: repeats}.Spec(
			model.DefaultArchitecture(schema), schema.Input(), schema.Classes(), schema.Tables()...)
		check(err)
		m := &model.Model{Schema: schema}
		m.Network, err = spec.Compile()
		check(err)
		m.Statistics, err = schemas.NewStatistics(schema, []int64{int64(len(parts[false]))})
		check(err)
		table, err := m.Network.CountPairs(m.Statistics.Matrix(parts[false]))
		check(err)
		m.Params = m.Network.Initial(0)
		model.SetCounts(m.Network, m.Params, table)
		e, err := task.EvaluateRows(m, held, schemas.NewHoldings(schema, held))
		check(err)
		for _, n := range e.Sums {
			hits[repeats] += float64(n) / float64(len(held))
		}
		t.Logf("repeats %v: %d of %d purchases can be offered; HR@10 over all is %.3f", repeats,
			e.Examples, len(held), hits[repeats])
	}
	if hits[true] < hits[false]+.05 {
		t.Error("repeats gain less than .05")
	}
}
