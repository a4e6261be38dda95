// Command demofloor checks the quality of the demo. It reads the output of one or more runs of
// `choir demo -o json` from standard input, and fails if any run or the mean over all runs misses a
// threshold. Its argument is the expected number of runs.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
)

type score struct{ AUC, Accuracy float64 }

type result struct {
	Seed     uint64
	Seconds  float64
	Metrics  map[string]score
	Variants []struct {
		Name string
		AUC  float64
	}
	Failover struct{ Round, Seconds, Lost, Twice, Receipts, Counted float64 }
	Audit    struct{ Verified bool }
}

func main() {
	runs, err := readResults(os.Stdin)
	if err != nil {
		fmt.Fprintln(os.Stderr, "demofloor: read results:", err)
		os.Exit(1)
	}
	failed := false
	expect := func(ok bool, format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		if ok {
			fmt.Println("ok  ", text)
			return
		}
		failed = true
		fmt.Println("FAIL", text)
	}
	sum := 0.0
	for _, r := range runs {
		check(r, expect)
		sum += r.Metrics["federated"].AUC
	}
	want := 1
	if len(os.Args) > 1 {
		want, err = strconv.Atoi(os.Args[1])
	}
	expect(err == nil && len(runs) == want, "%d runs (expected %d)", len(runs), want)
	expect(sum/float64(len(runs)) >= 0.927, "mean federated AUC %.4f (minimum 0.927)",
		sum/float64(len(runs)))
	if failed {
		os.Exit(1)
	}
}

// readResults decodes a stream of JSON results, one per run.
func readResults(r io.Reader) (runs []result, err error) {
	for d := json.NewDecoder(r); ; {
		var one result
		if err := d.Decode(&one); errors.Is(err, io.EOF) {
			return runs, nil
		} else if err != nil {
			return nil, err
		}
		runs = append(runs, one)
	}
}

func check(r result, expect func(bool, string, ...any)) {
	fed, local, central := r.Metrics["federated"].AUC, r.Metrics["local_mean"].AUC,
		r.Metrics["central"].AUC
	expect(r.Seconds <= 60, "seed %d took %.1f s (maximum 60 s)", r.Seed, r.Seconds)
	expect(fed >= 0.920, "federated AUC %.4f (minimum 0.920)", fed)
	expect(fed-local >= 0.015, "federated AUC is %.4f above the local models' mean of %.4f "+
		"(minimum 0.015)", fed-local,
		local)
	expect(central >= 0.922, "pooled AUC %.4f (minimum 0.922)", central)
	expect(fed-central <= 0.01 && central-fed <= 0.01,
		"federated AUC differs from pooled AUC by %.4f (maximum 0.01)", fed-central)
	auc := map[string]float64{}
	for _, v := range r.Variants {
		auc[v.Name] = v.AUC
	}
	expect(near(auc["int8"], auc["float32"], 0.001),
		"int8 AUC %.4f (must be within 0.001 of the float32 AUC %.4f)",
		auc["int8"], auc["float32"])
	expect(near(auc["student-int8"], auc["float32"], 0.005),
		"student-int8 AUC %.4f (must be within 0.005 of the float32 AUC)", auc["student-int8"])
	expect(r.Audit.Verified, "audit log verification")
	f := r.Failover
	expect(f.Round > 0 && f.Lost == 0 && f.Twice == 0 && f.Receipts == f.Counted && f.Receipts > 0 &&
		f.Seconds <= 3,
		"failover %+v; expected recovery within 3 s, with no update lost or counted twice", f)
}

func near(a, b, d float64) bool { return a-b <= d && b-a <= d }
