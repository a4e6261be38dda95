package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/eval"
	"choir.example/node"
)

// benchNode starts choir up with one shop. It returns a function that runs a command on that node.
func benchNode(b *testing.B, logs bool) (choir func(out io.Writer, args ...string)) {
	dir := b.TempDir()
	for name, text := range map[string]string{
		"schema.yaml": strings.Replace(ordersSchema, "ignore: [order]\ncolumns:",
			fmt.Sprintf("logPredictions: %v\ncolumns:\n  - {name: order, key: true}", logs), 1),
		"first.csv":  string(ordersFile(5000, "csv")),
		"shops.yaml": "shops: [{name: north, file: first.csv}]",
		"job.yaml": "{name: returned, schema: schema.yaml, minimum_cohort: 1, personalise: false, " +
			"architecture: {name: trees}, privacy: {updates: plain}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	said, says := io.Pipe()
	var wg sync.WaitGroup
	b.Cleanup(wg.Wait)
	wg.Go(func() {
		defer says.Close()
		run(b.Context(), []string{"up", dir}, &cli.Terminal{Out: says, Err: io.Discard})
	})
	for lines := bufio.NewScanner(said); !strings.Contains(lines.Text(), "second terminal"); {
		if !lines.Scan() {
			b.Fatal("choir up failed")
		}
	}
	wg.Go(func() { _, _ = io.Copy(io.Discard, said) })
	return func(out io.Writer, args ...string) {
		var said bytes.Buffer
		args = append(args, "--config", filepath.Join(dir, "nodes", "north.yaml"))
		if run(b.Context(), args, &cli.Terminal{Out: out, Err: &said}) != exitOK {
			b.Fatal(&said)
		}
	}
}

// BenchmarkLoggedRequests alternates requests for new keys between a node without a log and one with.
func BenchmarkLoggedRequests(b *testing.B) {
	var nodes [2]node.Status
	for i := range nodes {
		var status bytes.Buffer
		benchNode(b, i == 1)(&status, "node", "status", "-o", "json")
		if err := json.Unmarshal(status.Bytes(), &nodes[i]); err != nil {
			b.Fatal(err)
		}
	}
	var seconds [2][]float64
	for n := 0; b.Loop(); n++ {
		i, start := n/5000%2, time.Now()
		resp, err := http.Post(nodes[i].URL+"/v2/models/returned/infer", "application/json",
			strings.NewReader(fmt.Sprintf(`{"inputs":[
			{"name":"order","datatype":"BYTES","shape":[1],"data":["n%d"]},
			{"name":"at","datatype":"BYTES","shape":[1],"data":["2024-01-01 12:00:00"]},
			{"name":"price","datatype":"FP64","shape":[1],"data":[%d]}]}`, n, n%200)))
		if err != nil || resp.StatusCode != http.StatusOK {
			b.Fatal(resp, err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		seconds[i] = append(seconds[i], time.Since(start).Seconds())
	}
	b.ReportMetric(1e6*eval.Quantile(seconds[0], .5), "µs-without")
	b.ReportMetric(1e6*eval.Quantile(seconds[1], .5), "µs-with")
}

// BenchmarkLoggedFile scores new rows without and with the log, and then imports them.
func BenchmarkLoggedFile(b *testing.B) {
	for _, rows := range []int{100_000, 1_000_000} {
		b.Run(strconv.Itoa(rows), func(b *testing.B) {
			file := filepath.Join(b.TempDir(), "new.csv")
			if err := os.WriteFile(file, ordersFile(5000+rows, "csv"), 0o600); err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				choir := benchNode(b, true)
				timed := func(unit string, args ...string) {
					start := time.Now()
					choir(io.Discard, args...)
					b.ReportMetric(time.Since(start).Seconds(), unit)
				}
				timed("s-without", "predict", "returned", file, "--no-log")
				timed("s-with", "predict", "returned", file)
				timed("s-import", "data", "import", file)
			}
		})
	}
}
