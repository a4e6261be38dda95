package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

//go:embed schema.yaml
var schema string

// startFederation runs choir up in dir, and returns the first shop's node once it serves the model
// and has the catalogue. A real shop only posts its catalogue, because its node is already running.
func startFederation(
	ctx context.Context, dir, choir string, seed uint64,
) (n node, stop func(), err error) {
	if choir == "" {
		log.Print("building choir")
		choir = filepath.Join(dir, "choir.exe") // only Windows needs the extension
		build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", choir,
			"choir.example/cmd/choir")
		build.Env = append(os.Environ(), "GOTMPDIR="+dir) // an interrupted build leaves nothing
		if out, err := build.CombinedOutput(); err != nil {
			return n, nil, fmt.Errorf("build choir (use a clone or -choir): %w\n%s", err, out)
		}
	}
	if err := writeFederation(dir, seed); err != nil {
		return n, nil, err
	}
	log.Print("training on the synthetic visits of three shops, in ", dir)
	var messages bytes.Buffer
	up := exec.CommandContext(ctx, choir, "up", dir, "-o", "json")
	up.Stderr = &messages
	out, _ := up.StdoutPipe() // if this fails, so does Start
	if err := up.Start(); err != nil {
		return n, nil, err
	}
	stop = func() { _, _ = up.Process.Kill(), up.Wait() } // the federation's data is disposable
	var summary struct{ Nodes []struct{ Name, URL string } }
	if err := json.NewDecoder(out).Decode(&summary); err != nil || len(summary.Nodes) == 0 {
		stop()
		return n, nil, fmt.Errorf("choir up did not start:\n%s", &messages)
	}
	first := summary.Nodes[0]
	token, err := os.ReadFile(filepath.Join(dir, "nodes", first.Name, "http.token"))
	if err != nil {
		stop()
		return n, nil, err
	}
	n = node{first.URL, strings.TrimSpace(string(token))}
	if err := awaitModel(ctx, n, time.Second); err != nil {
		stop()
		return n, nil, fmt.Errorf("%w\n%s", err, &messages)
	}
	if err := n.setCatalogue(catalogue); err != nil {
		stop()
		return n, nil, err
	}
	return n, stop, nil
}

// awaitModel waits until the node recommends. On a busy machine, choir up may report its nodes
// before the training has ended.
func awaitModel(ctx context.Context, n node, interval time.Duration) error {
	const maxAttempts = 120
	for attempt := 1; ; attempt++ {
		_, err := n.recommend(inputs{"history": ""}, object{"k": 1})
		if err == nil || attempt == maxAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
}

// writeFederation writes the files that choir up reads.
func writeFederation(dir string, seed uint64) error {
	files := map[string]string{
		"job.yaml":   "name: browse\nschema: schema.yaml\nprivacy: {updates: masked}\n",
		"shops.yaml": "shops:\n",
		"schema.yaml": strings.NewReplacer("$PRODUCTS", strings.Join(ids(catalogue), ", "),
			"$COUNT", fmt.Sprint(len(catalogue))).Replace(schema),
	}
	for i, name := range []string{"north", "south", "west"} {
		files["shops.yaml"] += fmt.Sprintf("  - {name: %s, file: synthetic-%[1]s.csv}\n", name)
		files["synthetic-"+name+".csv"] = syntheticEvents(seed, uint64(i), time.Now())
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}
