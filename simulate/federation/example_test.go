package federation_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// A real coordinator and two real nodes train a model. Then the audit log is verified offline.
func Example() {
	dir, err := os.MkdirTemp("", "choir")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	schema, err := data.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [
			{"name": "pages", "kind": "numeric", "max": 100, "required": true},
			{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		log.Fatal(err)
	}
	var rows []data.Row
	for pages := range 100 {
		rows = append(rows, data.Row{float64(pages), float64(pages / 50)})
	}
	parts := []data.Parts{data.Split(schema, rows, 1), data.Split(schema, rows, 2)}

	ctx := context.Background()
	config := federation.FederationConfig{Dir: dir, Cluster: "shop", Coordinators: 1,
		Schema: schema, Parts: parts, Heartbeat: 50 * time.Millisecond,
		Network: federation.NewMemoryNetwork(), Log: slog.New(slog.DiscardHandler)}
	f, err := federation.Start(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()

	spec := federation.PurchaseJob(schema, len(parts), 2, 1)
	spec.StudentRows, spec.StudentEpochs = 64, 1
	if _, err := f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec}); err != nil {
		log.Fatal(err)
	}
	status, err := f.WaitJob(ctx, spec.Name, nil)
	if err != nil {
		log.Fatal(err)
	}
	bundle, err := f.Bundle(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("job:", status.State)
	fmt.Println("audit log verified:", f.Verify(bundle).OK)
	// Output:
	// job: finished
	// audit log verified: true
}
