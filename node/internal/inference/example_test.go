package inference_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/inference"
	"github.com/prometheus/client_golang/prometheus"
)

// This example serves a model and requests a prediction over HTTP.
func Example() {
	dir, err := os.MkdirTemp("", "choir")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	server, err := inference.New(inference.Config{Dir: dir, HTTP: "127.0.0.1:0"}, inference.Deps{
		Log: slog.New(slog.DiscardHandler), Now: time.Now, Rand: rand.Reader,
		Metrics: inference.NewMetrics(prometheus.NewRegistry()),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	stop := server.Start()
	defer stop()
	release := visitModel()
	if err := server.SelfTest(release); err != nil {
		log.Fatal(err)
	}
	server.Swap(release, 1, [32]byte{})

	request := `{"inputs": [{"name": "pages", "datatype": "FP64", "shape": [2], "data": [10, 40]}]}`
	url := "http://" + server.Address() + "/v2/models/visit/infer"
	reply, err := http.Post(url, "application/json", strings.NewReader(request))
	if err != nil {
		log.Fatal(err)
	}
	defer reply.Body.Close()
	var answer struct {
		Outputs []struct {
			Name string
			Data []float64
		}
	}
	if err := json.NewDecoder(reply.Body).Decode(&answer); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s %.2f\n", answer.Outputs[0].Name, answer.Outputs[0].Data)
	// Output: probability [0.27 0.88]
}

// visitModel returns a logistic regression whose logit is (pages - 20) / 10.
func visitModel() *model.Model {
	schema, err := data.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [
			{"name": "pages", "kind": "numeric", "max": 100, "required": true},
			{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		log.Fatal(err)
	}
	statistics, err := data.NewStatistics(schema, data.Collect(schema, []data.Row{{10, 0}, {30, 1}}))
	if err != nil {
		log.Fatal(err)
	}
	network, err := model.MLP(1).Compile()
	if err != nil {
		log.Fatal(err)
	}
	return &model.Model{Name: "visit", Variant: "float32", Network: network, Params: []float32{1, 0},
		Schema: schema, Statistics: statistics}
}
